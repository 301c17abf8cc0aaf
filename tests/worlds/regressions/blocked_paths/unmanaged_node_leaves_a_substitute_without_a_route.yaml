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
samplers: Unmanaged
latencies: 2534
faults:
  - { at: 60.287153, fault: { DataCut: Both }, on: [agg-3, node-3, node-4] }
  - { at: 100.287153, until: 130.287153, fault: WithoutDataNetwork, on: [agg-2] }
  - { at: 160.287153, until: 190.287153, fault: WithoutDataNetwork, on: [agg-2] }
  - { at: 220.287153, until: 250.287153, fault: WithoutDataNetwork, on: [agg-2] }
healed: 730.287153
