judge: lone_events
cluster:
  Shape:
    nodes: 4
    aggregators: 3
    tops: 2
    levels: 3
    is_auto: false
    interval_us: 20000000
    reconnect_s: 20
    advertises: false
version: V45
variant: Sets
latencies: 3046258
faults:
  - { at: 610.269677, until: 702.269677, fault: Drained, on: [agg-3] }
healed: 857.269677
