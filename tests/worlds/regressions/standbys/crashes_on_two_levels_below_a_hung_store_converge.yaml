judge: standbys
cluster: { Fixture: three-levels-current }
version: V44
variant: Peers
latencies: 96610247
standby: true
max_daemons_per_step: 3
max_handovers: 2
slow: { l1-agg-1: 1.455806, l2-agg-1: 0.114872, sampler-4: 1.374707 }
faults:
  - { at: 36.813964, until: 36.960199, fault: { OutOfReach: { refuses: true } }, on: [l2-agg-1] }
  - { at: 50.54922, until: 75.101386, fault: Hanging, on: [l3-agg] }
  - { at: 69.654358, until: 86.925537, fault: Dead, on: [l1-agg-2] }
  - { at: 70.365595, until: 93.409005, fault: Dead, on: [l2-agg-1] }
  - { at: 80.21308, until: 82.667161, fault: Dead, on: [sampler-6] }
healed: 95.463884
afterwards:
  - { after: 0.0, fault: Hanging, on: l1-agg-2 }
  - { after: 0.38475, fault: WithoutPower, on: l1-agg-1 }
  - { after: 0.167733, fault: WithoutPower, on: l2-agg-2 }
