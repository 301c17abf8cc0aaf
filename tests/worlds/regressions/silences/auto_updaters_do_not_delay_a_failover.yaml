judge: lone_events
cluster:
  Shape:
    nodes: 4
    aggregators: 3
    tops: 2
    levels: 3
    is_auto: true
    interval_us: 60000000
    reconnect_s: 20
    advertises: false
version: Main
variant: Advertise
latencies: 51464328
faults:
  - { at: 519.913476, until: 771.913476, fault: WithoutPower, on: [agg-3] }
healed: 2768.528375
