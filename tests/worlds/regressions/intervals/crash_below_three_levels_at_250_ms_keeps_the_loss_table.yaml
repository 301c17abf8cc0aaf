judge: lone_events
cluster:
  Shape:
    nodes: 4
    aggregators: 3
    tops: 2
    levels: 3
    is_auto: false
    interval_us: 250000
    reconnect_s: 20
    advertises: false
version: Main
variant: Peers
latencies: 42
faults:
  - { at: 41.810959, until: 54.810959, fault: Drained, on: [top-2] }
  - { at: 76.605108, until: 76.615108, fault: Dead, on: [node-1] }
  - { at: 103.326744, until: 116.326744, fault: WithoutPower, on: [top-2] }
healed: 165.826744
