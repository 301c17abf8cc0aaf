judge: timeline
cluster: { Fixture: three-levels-current }
version: V45
variant: Advertise
latencies: 37600339
max_daemons_per_step: 3
slow: { l1-agg-1: 0.864654, l1-agg-3: 0.33422, sampler-1: 1.079816 }
faults:
  - { at: 13.972349, fault: Toggled, on: [sampler-3] }
  - { at: 74.203579, until: 74.538246, fault: Dead, on: [sampler-4] }
  - { at: 75.233886, fault: Drained, on: [l3-agg] }
  - { at: 76.087656, fault: Drained, on: [l2-agg-2] }
  - { at: 76.496387, until: 87.865131, fault: Drained, on: [l3-agg] }
  - { at: 83.709972, fault: Drained, on: [l1-agg-3] }
  - { at: 86.217393, fault: MaestroDown }
healed: 95.434406
afterwards:
  - { after: 0.0, fault: WithoutPower, on: l1-agg-2 }
  - { after: 0.95368, fault: WithoutPower, on: l1-agg-1 }
  - { after: 0.782309, fault: Hanging, on: l2-agg-1 }
