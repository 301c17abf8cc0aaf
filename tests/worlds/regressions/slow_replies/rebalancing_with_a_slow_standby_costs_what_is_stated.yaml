judge: standbys
cluster: { Fixture: basic-current }
version: V45
variant: Peers
latencies: 99774964
standby: true
slow: { l1-agg-2: 1.476311 }
faults:
  - { at: 74.872731, fault: { BrokenBatch: 181 }, on: [l1-agg-3] }
  - { at: 91.593566, fault: Toggled, on: [sampler-6] }
healed: 110.0
