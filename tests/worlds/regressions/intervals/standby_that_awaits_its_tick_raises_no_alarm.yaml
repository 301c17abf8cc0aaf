judge: lone_events
cluster:
  Shape:
    nodes: 4
    aggregators: 3
    tops: 2
    levels: 2
    is_auto: false
    interval_us: 20000000
    reconnect_s: 20
    advertises: false
version: V45
variant: Sets
latencies: 130
three_instances: true
standby: true
faults:
  - { at: 128.591298, until: 216.591298, fault: Hanging, on: [agg-3] }
  - { at: 366.288241, until: 454.288241, fault: Dead, on: [agg-3] }
  - { at: 612.211547, until: 700.211547, fault: Dead, on: [agg-1] }
healed: 815.211547
