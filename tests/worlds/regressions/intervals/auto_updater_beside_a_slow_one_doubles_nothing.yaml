judge: lone_events
cluster:
  Shape:
    nodes: 4
    aggregators: 3
    tops: 2
    levels: 3
    is_auto: true
    interval_us: 10000000
    reconnect_s: 20
    advertises: false
bystanders:
  - { SlowPlugin: { interval_s: 300, has_updater: true } }
version: V44
variant: Advertise
latencies: 47956208
faults: []
healed: 501.17529
