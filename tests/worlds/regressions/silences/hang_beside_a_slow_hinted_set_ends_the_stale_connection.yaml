judge: lone_events
cluster:
  Shape:
    nodes: 4
    aggregators: 3
    tops: 2
    levels: 3
    is_auto: true
    interval_us: 2000000
    reconnect_s: 1
    advertises: false
bystanders:
  - { SlowPlugin: { interval_s: 60, has_updater: false } }
version: V45
variant: Sets
latencies: 94261159
faults:
  - { at: 55.450935, until: 75.450935, fault: Hanging, on: [agg-2] }
healed: 233.634958
