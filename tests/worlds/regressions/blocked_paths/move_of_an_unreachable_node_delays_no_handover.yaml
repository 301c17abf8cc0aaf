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
latencies: 2423
faults:
  - { at: 63.906868, fault: WithoutDataNetwork, on: [node-3] }
  - { at: 103.906868, until: 133.906868, fault: WithoutDataNetwork, on: [agg-1, agg-2, agg-3, top-1, top-2] }
  - { at: 163.906868, until: 193.906868, fault: WithoutDataNetwork, on: [agg-1, agg-2, agg-3, top-1, top-2] }
  - { at: 223.906868, until: 253.906868, fault: WithoutDataNetwork, on: [agg-1, agg-2, agg-3, top-1, top-2] }
healed: 733.906868
