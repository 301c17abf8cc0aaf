judge: timeline
cluster: Uneven
version: Main
variant: Sets
latencies: 99790558
standby: true
by_sets: true
faults:
  - { at: 51.054536, until: 82.894087, fault: { OutOfReach: { refuses: false } }, on: [l2-agg] }
  - { at: 69.926568, fault: { BrokenBatch: 12 }, on: [l1-agg-3] }
  - { at: 70.475702, until: 70.493977, fault: Dead, on: [l1-agg-2] }
healed: 110.0
