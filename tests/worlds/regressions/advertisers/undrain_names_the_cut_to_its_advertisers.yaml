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
latencies: 3018
faults:
  - { at: 60.785777, fault: { DataCut: Both }, on: [agg-1, node-1, node-2] }
  - { at: 140.785777, until: 260.785777, fault: Drained, on: [agg-1] }
healed: 740.785777
