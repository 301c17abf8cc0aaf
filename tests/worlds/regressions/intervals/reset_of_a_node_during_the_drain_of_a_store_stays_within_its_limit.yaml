judge: two_faults
cluster:
  Shape:
    nodes: 4
    aggregators: 3
    tops: 2
    levels: 2
    is_auto: false
    interval_us: 60000000
    reconnect_s: 20
    advertises: true
version: V45
variant: Aliased
latencies: 100087
standby: true
faults:
  - { at: 122.971433, until: 123.872744, fault: WithoutPower, on: [node-1] }
  - { at: 123.270103, until: 136.987577, fault: Drained, on: [top-1] }
healed: 286.987577
