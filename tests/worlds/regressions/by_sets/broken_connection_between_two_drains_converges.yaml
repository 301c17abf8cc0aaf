judge: timeline
cluster: { Fixture: two-groups-current }
version: V44
variant: Sets
latencies: 86906717
faults:
  - { at: 20.12124, until: 68.809074, fault: Drained, on: [agg-a-1] }
  - { at: 46.731964, until: 127.689329, fault: Drained, on: [agg-a-2] }
  - { at: 64.424954, fault: { BrokenBatch: 413 }, on: [agg-a-1] }
healed: 110.0
