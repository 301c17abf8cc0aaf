# All producers of l1-agg-3 are unmanaged nodes that are off, and a new leader inherits its failover.
judge: timeline
cluster: { StaggeredFixture: three-levels-current }
bystanders:
  - { NodesAreOff: { are_managed: false } }
version: Main
variant: Aliased
latencies: 29079171
three_instances: true
faults:
  -
    at: 47.55284
    until: 52.183478
    fault: { OutOfReach: { refuses: false } }
    on: [l1-agg-1, l1-agg-2, l1-agg-3, l2-agg-1, l2-agg-2, l3-agg]
  - { at: 110.901865, until: 166.422527, fault: { Peer: { Stop: { instance: 1, resigns: false } } } }
healed: 125.0
