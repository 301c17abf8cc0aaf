judge: timeline
cluster: { Fixture: three-levels-current }
version: Main
variant: Peers
latencies: 97823679
three_instances: true
standby: true
max_daemons_per_step: 3
max_handovers: 2
faults:
  - { at: 8.072562, until: 90.987519, fault: Drained, on: [l1-agg-2] }
  - { at: 29.020083, until: 65.069987, fault: { OutOfReach: { refuses: false } }, on: [sampler-1] }
  - { at: 34.18951, fault: { BrokenBatch: 675 }, on: [l2-agg-2] }
  - { at: 37.996862, until: 121.22767, fault: Drained, on: [l1-agg-3] }
  - { at: 50.327332, fault: { SampleEvery: 1 } }
  - { at: 69.050293, until: 137.2918, fault: Drained, on: [l2-agg-2] }
  - { at: 73.928245, until: 75.459534, fault: Hanging, on: [l1-agg-1] }
  - { at: 81.235626, until: 81.695101, fault: { OutOfReach: { refuses: true } }, on: [l2-agg-1] }
healed: 95.0
