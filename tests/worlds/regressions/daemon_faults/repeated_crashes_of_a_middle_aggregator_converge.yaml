judge: timeline
cluster: { Generated: [24, 5, 2] }
version: Main
variant: Aliased
latencies: 477
max_handovers: 2
faults:
  - { at: 25.571531, until: 45.151188, fault: Dead, on: [sampler-12] }
  - { at: 50.166191, until: 78.528966, fault: Dead, on: [l2-agg-1] }
  - { at: 53.864068, until: 85.365747, fault: Dead, on: [l2-agg-1] }
  - { at: 53.912637, until: 54.449533, fault: Dead, on: [l2-agg-1] }
  - { at: 61.700766, fault: { BrokenBatch: 0 }, on: [l1-agg-4] }
  - { at: 78.278769, fault: { Refusing: updtr_add }, on: [l1-agg-3] }
healed: 95.971292
afterwards:
  - { after: 0.0, fault: WithoutPower, on: l1-agg-3 }
  - { after: 0.683557, fault: Hanging, on: l1-agg-4 }
  - { after: 0.354615, fault: WithoutPower, on: l2-agg-1 }
