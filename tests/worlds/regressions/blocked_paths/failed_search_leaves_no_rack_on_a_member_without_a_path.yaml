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
latencies: 3004
faults:
  - { at: 64.004538, fault: { DataCut: Both }, on: [agg-1, node-1, node-2, node-3, node-4, node-5, node-6] }
  - { at: 64.004538, until: 144.004538, fault: WithoutDataNetwork, on: [node-1, node-2] }
healed: 624.004538
