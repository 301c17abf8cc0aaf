judge: timeline
cluster: { Fixture: three-levels-current }
version: Main
variant: Aliased
latencies: 88458165
max_handovers: 2
slow: { sampler-2: 0.876538, sampler-4: 1.204589 }
faults:
  - { at: 8.407834, fault: { BrokenBatch: 182 }, on: [l1-agg-2] }
  - { at: 58.435326, fault: { BrokenBatch: 879 }, on: [l1-agg-1] }
  - { at: 68.829065, until: 70.1231, fault: Dead, on: [sampler-1] }
healed: 95.0
