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
variant: Peers
latencies: 130
three_instances: true
standby: true
faults:
  - { at: 122.006148, until: 210.006148, fault: Drained, on: [agg-3] }
  - { at: 370.396917, until: 458.396917, fault: Drained, on: [top-1] }
  - { at: 604.797863, until: 692.797863, fault: Drained, on: [agg-3] }
healed: 807.797863
