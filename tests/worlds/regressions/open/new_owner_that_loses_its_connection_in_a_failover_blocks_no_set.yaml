# l1-agg-1 starts sampler-3 and loses its connection to maestro, so l1-agg-3 starts it too. The store then cannot look up
# its sets for over ten intervals. The probable cause is a lookup race with the stop on l1-agg-1 at 192.09 s.
judge: timeline
cluster: { Fixture: sets-current }
stretch: 60
bystanders:
  - { NodesAreOff: { are_managed: true } }
  - OutOfReach
version: V45
variant: Advertise
latencies: 92760247
by_sets: true
faults:
  - { at: 163.367016, fault: { BrokenBatch: 315 }, on: [l1-agg-1] }
  - { at: 163.523404, fault: { SampleEvery: 120 } }
  - { at: 191.753084, until: 192.213946, fault: Dead, on: [l1-agg-2] }
healed: 230.0
