judge: standbys
cluster: { Fixture: basic-current }
version: Main
variant: Sets
latencies: 28992918
standby: true
max_daemons_per_step: 3
max_handovers: 2
slow: { l2-agg: 0.71483 }
faults:
  - { at: 59.136581, fault: { BrokenBatch: 224 }, on: [l1-agg-3] }
  - { at: 82.174323, until: 82.273015, fault: { OutOfReach: { refuses: true } }, on: [sampler-7] }
healed: 95.0
