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
latencies: 2745
faults:
  - { at: 63.896599, fault: WithoutDataNetwork, on: [top-1] }
  - { at: 63.896599, until: 143.896599, fault: WithoutDataNetwork, on: [agg-2] }
healed: 623.896599
