judge: timeline
cluster: { Fixture: three-levels-current }
version: Main
variant: Sets
latencies: 100002
max_daemons_per_step: 3
faults:
  - { at: 43.012824, fault: { BrokenBatch: 0 }, on: [l1-agg-2] }
healed: 110.599687
afterwards:
  - { after: 0.0, fault: Hanging, on: l1-agg-3 }
  - { after: 0.67145, fault: Dead, on: l1-agg-2 }
  - { after: 0.843059, fault: Hanging, on: l2-agg-1 }
