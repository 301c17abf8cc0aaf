judge: timeline
cluster: { Fixture: basic-current }
version: V45
variant: Sets
latencies: 47712679
slow: { l2-agg: 1.202497 }
faults:
  - { at: 68.277387, fault: Toggled, on: [sampler-1] }
healed: 110.0
