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
version: Main
variant: Advertise
latencies: 6
faults:
  - { at: 73.651902, until: 108.747915, fault: Drained, on: [agg-1] }
  - { at: 110.360077, until: 131.571886, fault: Paused, on: [agg-2] }
healed: 201.571886
