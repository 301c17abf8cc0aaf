judge: timeline
cluster: { Fixture: three-levels-current }
version: V44
variant: Sets
latencies: 410
max_daemons_per_step: 3
faults:
  - { at: 23.593194, until: 24.503892, fault: Dead, on: [l1-agg-3] }
  - { at: 33.711851, fault: { SampleEvery: 2 } }
  - { at: 47.486907, until: 61.039558, fault: Hanging, on: [sampler-6] }
  - { at: 65.812003, until: 68.034875, fault: { OutOfReach: { refuses: true } }, on: [l2-agg-2] }
  - { at: 83.85351, until: 84.180078, fault: Dead, on: [l1-agg-2] }
  - { at: 90.458074, fault: { SampleEvery: 2 } }
  - { at: 99.385949, fault: { OutOfReach: { refuses: false } }, on: [l2-agg-2] }
healed: 110.880184
afterwards:
  - { after: 0.0, fault: Hanging, on: l1-agg-1 }
  - { after: 0.745801, fault: Dead, on: l1-agg-3 }
  - { after: 0.344558, fault: WithoutNetwork, on: l2-agg-1 }
