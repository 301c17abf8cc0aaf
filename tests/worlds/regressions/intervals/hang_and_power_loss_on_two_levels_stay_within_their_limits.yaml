judge: two_faults
cluster:
  Shape:
    nodes: 4
    aggregators: 2
    tops: 2
    levels: 2
    is_auto: false
    interval_us: 60000000
    reconnect_s: 20
    advertises: false
version: Main
variant: Aliased
latencies: 375
faults:
  - { at: 133.709942, until: 142.901178, fault: Hanging, on: [agg-2] }
  - { at: 136.268971, until: 144.091373, fault: WithoutPower, on: [top-2] }
healed: 294.091373
