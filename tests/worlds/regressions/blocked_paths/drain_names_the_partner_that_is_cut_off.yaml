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
variant: Sets
latencies: 2183
faults:
  - { at: 64.965638, fault: WithoutDataNetwork, on: [top-1] }
  - { at: 144.965638, until: 264.965638, fault: Drained, on: [top-2] }
healed: 744.965638
