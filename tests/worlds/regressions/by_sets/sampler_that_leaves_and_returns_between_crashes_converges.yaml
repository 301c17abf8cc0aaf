judge: timeline
cluster: { Fixture: sets-current }
version: Main
variant: Aliased
latencies: 100020
by_sets: true
faults:
  - { at: 29.263535, until: 33.737144, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-3] }
  - { at: 39.297402, until: 41.729507, fault: Dead, on: [l2-agg] }
  - { at: 70.574597, fault: Toggled, on: [sampler-3] }
  - { at: 71.707329, until: 72.753851, fault: Dead, on: [sampler-6] }
  - { at: 84.304288, fault: Toggled, on: [sampler-6] }
  - { at: 88.610185, until: 90.088952, fault: Hanging, on: [l1-agg-1] }
  - { at: 100.140163, fault: { Meddling: 92 }, on: [l2-agg] }
healed: 110.331875
afterwards:
  - { after: 0.0, fault: WithoutNetwork, on: l1-agg-3 }
  - { after: 0.761645, fault: Hanging, on: l1-agg-2 }
