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
latencies: 1833
faults:
  - { at: 61.170494, fault: WithoutDataNetwork, on: [agg-1] }
  - { at: 141.170494, until: 176.170494, fault: WithoutDataNetwork, on: [top-2] }
healed: 656.170494
