judge: two_faults
cluster:
  Shape:
    nodes: 4
    aggregators: 3
    tops: 2
    levels: 2
    is_auto: false
    interval_us: 20000000
    reconnect_s: 1
    advertises: false
version: V44
variant: Advertise
latencies: 24086606
faults:
  - { at: 73.815536, until: 84.478267, fault: Drained, on: [agg-1] }
  - { at: 73.846767, until: 102.272888, fault: Paused, on: [top-2] }
healed: 172.272888
