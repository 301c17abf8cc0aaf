judge: pair
cluster:
  Shape:
    nodes: 6
    aggregators: 3
    tops: 2
    levels: 2
    is_auto: false
    interval_us: 5000000
    reconnect_s: 1
    advertises: false
version: V45
variant: Aliased
latencies: 1578
faults:
  - { at: 60.764923, fault: WithoutPower, on: [node-3] }
  - { at: 140.764923, until: 265.764923, fault: Drained, on: [agg-2] }
  - { at: 259.764923, until: 260.764923, fault: Dead, on: [agg-2] }
healed: 745.764923
