judge: lone_events
cluster:
  Shape:
    nodes: 4
    aggregators: 3
    tops: 2
    levels: 3
    is_auto: false
    interval_us: 250000
    reconnect_s: 1
    advertises: false
version: V44
variant: Peers
latencies: 67857119
three_instances: true
faults:
  - { at: 41.760922, until: 54.760922, fault: Dead, on: [agg-2] }
  - { at: 76.571817, until: 89.571817, fault: Drained, on: [top-1] }
  - { at: 116.260783, until: 129.260783, fault: Hanging, on: [agg-2] }
healed: 165.760783
