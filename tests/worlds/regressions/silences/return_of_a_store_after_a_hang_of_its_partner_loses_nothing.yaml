judge: two_faults
cluster:
  Shape:
    nodes: 4
    aggregators: 2
    tops: 2
    levels: 2
    is_auto: false
    interval_us: 250000
    reconnect_s: 20
    advertises: true
version: V45
variant: Peers
latencies: 33534592
standby: true
faults:
  - { at: 21.385398, until: 55.595429, fault: WithoutPower, on: [top-2] }
  - { at: 21.43684, until: 28.736948, fault: Hanging, on: [top-1] }
healed: 86.095429
