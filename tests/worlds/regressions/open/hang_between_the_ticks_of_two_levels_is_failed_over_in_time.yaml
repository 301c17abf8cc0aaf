# The silence begins before the middle level's own tick, so `patience` waits for the next tick downstream. That loses no
# sample, but the failover comes 0.7 s after the oracle's deadline.
# breaks: LateFailover
judge: timeline
cluster: { Fixture: three-levels-current }
stretch: 10
bystanders:
  - { NodesAreOff: { are_managed: false } }
  - BrokenTree
version: V44
variant: Sets
latencies: 12364676
max_handovers: 2
faults:
  - { at: 17.706443, until: 45.788208, fault: Dead, on: [sampler-2] }
healed: 95.0
afterwards:
  - { after: 30.670812, fault: Hanging, on: l1-agg-3 }
  - { after: 30.171262, fault: Dead, on: l1-agg-2 }
  - { after: 30.555776, fault: Hanging, on: l2-agg-1 }
