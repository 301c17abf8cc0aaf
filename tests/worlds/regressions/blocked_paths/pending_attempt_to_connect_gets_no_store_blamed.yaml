judge: pair
cluster:
  Shape:
    nodes: 6
    aggregators: 3
    tops: 2
    levels: 2
    is_auto: false
    interval_us: 5000000
    reconnect_s: 1
    advertises: false
version: V45
variant: Peers
samplers: Undescribed
latencies: 2267
faults:
  - { at: 118.341386, fault: Dead }
  - { at: 63.341386, until: 143.341386, fault: WithoutDataNetwork, on: [agg-2] }
healed: 623.341386
