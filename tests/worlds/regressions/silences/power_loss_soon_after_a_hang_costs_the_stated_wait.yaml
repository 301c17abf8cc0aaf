judge: lone_events
cluster:
  Shape:
    nodes: 4
    aggregators: 3
    tops: 2
    levels: 1
    is_auto: false
    interval_us: 250000
    reconnect_s: 20
    advertises: false
version: V44
variant: Peers
latencies: 36336146
faults:
  - { at: 76.590105, until: 89.590105, fault: Hanging, on: [top-1] }
  - { at: 116.397418, until: 129.397418, fault: WithoutPower, on: [top-1] }
healed: 178.897418
