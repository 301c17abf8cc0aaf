judge: lone_events
cluster:
  Shape:
    nodes: 4
    aggregators: 3
    tops: 2
    levels: 2
    is_auto: false
    interval_us: 250000
    reconnect_s: 20
    advertises: false
version: V44
variant: Advertise
latencies: 18774401
faults:
  - { at: 41.810103, until: 54.810103, fault: Hanging, on: [top-2] }
  - { at: 116.414001, until: 129.414001, fault: Hanging, on: [top-2] }
healed: 165.914001
