judge: two_faults
cluster:
  Shape:
    nodes: 4
    aggregators: 2
    tops: 2
    levels: 2
    is_auto: false
    interval_us: 60000000
    reconnect_s: 120
    advertises: false
version: V45
variant: Peers
latencies: 90911119
standby: true
faults:
  - { at: 144.397788, until: 161.0129, fault: Dead, on: [node-1] }
  - { at: 162.081682, until: 164.779112, fault: Dead, on: [top-1] }
healed: 314.779112
