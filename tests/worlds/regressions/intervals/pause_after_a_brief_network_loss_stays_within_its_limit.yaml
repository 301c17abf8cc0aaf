judge: two_faults
cluster:
  Shape:
    nodes: 4
    aggregators: 3
    tops: 2
    levels: 2
    is_auto: false
    interval_us: 5000000
    reconnect_s: 5
    advertises: false
version: Main
variant: Sets
latencies: 348
faults:
  - { at: 32.123358, until: 34.022512, fault: WithoutNetwork, on: [agg-1] }
  - { at: 34.120593, until: 73.067857, fault: Paused, on: [agg-1] }
healed: 113.067857
