judge: standbys
cluster: { Generated: [24, 5, 2] }
version: Main
variant: Advertise
latencies: 67908909
standby: true
max_handovers: 2
faults:
  - { at: 4.168139, fault: { SampleEvery: 1 } }
  - { at: 9.973071, until: 36.776518, fault: Drained, on: [l1-agg-5] }
  - { at: 10.758285, until: 21.351027, fault: { Refusing: updtr_add }, on: [l1-agg-2] }
  - { at: 31.698795, fault: { BrokenBatch: 2 }, on: [l1-agg-1] }
  - { at: 51.313463, until: 76.699287, fault: Dead, on: [l2-agg-2] }
  - { at: 77.56655, until: 79.01245, fault: Dead, on: [l2-agg-1] }
healed: 95.400382
afterwards:
  - { after: 0.0, fault: WithoutPower, on: l1-agg-1 }
  - { after: 0.008144, fault: Dead, on: l1-agg-5 }
  - { after: 0.397433, fault: Hanging, on: l2-agg-1 }
