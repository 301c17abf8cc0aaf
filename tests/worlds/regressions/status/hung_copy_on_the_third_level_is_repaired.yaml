judge: standbys
cluster: { Fixture: three-levels-current }
stretch: 60
version: V44
variant: Advertise
latencies: 28267796
standby: true
faults:
  - { at: 3.721552, until: 27.221295, fault: Hanging, on: [l2-agg-2] }
  - { at: 16.994146, fault: { BrokenBatch: 403 }, on: [l2-agg-2] }
healed: 900.0
