judge: lone_events
cluster:
  Shape:
    nodes: 4
    aggregators: 3
    tops: 2
    levels: 3
    is_auto: false
    interval_us: 5000000
    reconnect_s: 1
    advertises: false
version: V44
variant: Peers
latencies: 59684879
faults:
  - { at: 41.847743, until: 69.847743, fault: Hanging, on: [top-1] }
  - { at: 115.554665, until: 143.554665, fault: Drained, on: [top-1] }
  - { at: 188.741024, until: 216.741024, fault: Hanging, on: [mid-1] }
healed: 256.741024
