judge: two_faults
cluster:
  Shape:
    nodes: 4
    aggregators: 3
    tops: 2
    levels: 2
    is_auto: false
    interval_us: 60000000
    reconnect_s: 1
    advertises: true
version: V44
variant: Aliased
latencies: 100031
faults:
  - { at: 131.335888, until: 147.725168, fault: Drained, on: [top-2] }
  - { at: 131.335889, until: 133.902182, fault: Hanging, on: [agg-2] }
healed: 297.725168
