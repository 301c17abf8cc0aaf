judge: status
cluster: { Fixture: basic-current }
version: Main
variant: Sets
latencies: 18594478
faults:
  - { at: 78.673684, until: 140.673684, fault: Dead, on: [sampler-3] }
  - { at: 88.673684, fault: Dead, on: [l1-agg-1] }
  - { at: 104.673684, fault: Dead, on: [sampler-6] }
  - { at: 112.673684, fault: Hanging, on: [l2-agg] }
  - { at: 181.673684, fault: Hanging, on: [l1-agg-3] }
  - { at: 182.673684, fault: Hanging, on: [sampler-3] }
  - { at: 198.673684, fault: Dead, on: [sampler-7] }
healed: 220.673684
