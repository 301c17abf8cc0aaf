judge: plans
cluster: { Generated: [24, 5, 2] }
version: Main
variant: Sets
latencies: 47300205
slow: { l2-agg-2: 1.039236 }
faults:
  - { at: 90.370708, until: 120.370708, fault: Drained, on: [l1-agg-4] }
healed: 290.370708
