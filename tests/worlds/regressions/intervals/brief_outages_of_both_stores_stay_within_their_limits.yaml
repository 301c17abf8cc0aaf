judge: two_faults
cluster:
  Shape:
    nodes: 4
    aggregators: 2
    tops: 2
    levels: 2
    is_auto: false
    interval_us: 1000000
    reconnect_s: 20
    advertises: false
version: V45
variant: Peers
latencies: 265
faults:
  - { at: 22.188318, until: 24.640343, fault: WithoutPower, on: [top-1] }
  - { at: 25.387873, until: 27.437333, fault: WithoutNetwork, on: [top-2] }
healed: 59.437333
