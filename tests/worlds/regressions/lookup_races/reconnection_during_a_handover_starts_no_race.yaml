judge: timeline
cluster: { Fixture: three-levels-current }
version: Main
variant: Aliased
latencies: 59752482
faults:
  - { at: 33.214074, fault: { BrokenBatch: 977 }, on: [l1-agg-2] }
  - { at: 73.661005, until: 80.708072, fault: Hanging, on: [l1-agg-1] }
  - { at: 86.889423, until: 104.368771, fault: Dead, on: [sampler-4] }
healed: 110.0
