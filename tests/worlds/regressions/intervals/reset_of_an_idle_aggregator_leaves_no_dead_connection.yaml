judge: two_faults
cluster:
  Shape:
    nodes: 4
    aggregators: 2
    tops: 2
    levels: 2
    is_auto: false
    interval_us: 1000000
    reconnect_s: 20
    advertises: false
version: Main
variant: Peers
latencies: 64086465
faults:
  - { at: 22.024403, until: 22.486517, fault: WithoutPower, on: [agg-2] }
  - { at: 25.150033, until: 26.525558, fault: WithoutPower, on: [agg-2] }
healed: 58.525558
