judge: two_faults
cluster:
  Shape:
    nodes: 4
    aggregators: 3
    tops: 2
    levels: 2
    is_auto: false
    interval_us: 1000000
    reconnect_s: 20
    advertises: false
version: V44
variant: Peers
latencies: 185
faults:
  - { at: 22.061298, until: 24.794594, fault: Drained, on: [agg-3] }
  - { at: 24.91112, until: 41.854004, fault: Dead, on: [top-2] }
healed: 73.854004
