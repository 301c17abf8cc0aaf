judge: lone_events
cluster:
  Shape:
    nodes: 4
    aggregators: 3
    tops: 2
    levels: 3
    is_auto: false
    interval_us: 60000000
    reconnect_s: 20
    advertises: false
bystanders:
  - { NodesAreOff: { are_managed: false } }
version: V45
variant: Sets
latencies: 2921659
standby: true
faults: []
healed: 3010.72725
