judge: standbys
cluster: { Fixture: three-levels-current }
stretch: 10
version: Main
variant: Advertise
latencies: 39156213
standby: true
slow: { l2-agg-1: 0.409482 }
faults:
  - { at: 42.999583, fault: Toggled, on: [sampler-4] }
  - { at: 55.055878, fault: { BrokenBatch: 72 }, on: [l1-agg-2] }
  - { at: 82.094301, fault: { BrokenBatch: 494 }, on: [l1-agg-3] }
  - { at: 123.522468, until: 156.433682, fault: Dead, on: [l1-agg-1] }
healed: 130.0
