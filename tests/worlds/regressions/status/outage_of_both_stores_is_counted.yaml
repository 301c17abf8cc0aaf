judge: two_faults
cluster:
  Shape:
    nodes: 4
    aggregators: 3
    tops: 2
    levels: 2
    is_auto: false
    interval_us: 2000000
    reconnect_s: 1
    advertises: false
version: V44
variant: Advertise
latencies: 47066771
faults:
  - { at: 25.428863, until: 65.33736, fault: WithoutPower, on: [top-1] }
  - { at: 29.425998, until: 63.609984, fault: WithoutNetwork, on: [top-2] }
healed: 99.33736
