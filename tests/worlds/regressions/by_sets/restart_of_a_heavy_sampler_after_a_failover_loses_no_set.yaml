judge: timeline
cluster: Uneven
version: Main
variant: Sets
latencies: 33284668
standby: true
by_sets: true
faults:
  - { at: 32.185791, until: 32.24312, fault: Dead, on: [l1-agg-2] }
  - { at: 33.027604, until: 45.206628, fault: Dead, on: [small-8] }
  - { at: 39.538846, until: 40.096324, fault: Dead, on: [big-1] }
  - { at: 50.338996, until: 52.388431, fault: { OutOfReach: { refuses: false } }, on: [l1-agg-1] }
  - { at: 76.731975, fault: { BrokenBatch: 13 }, on: [l1-agg-2] }
  - { at: 79.953757, until: 100.669729, fault: Hanging, on: [small-2] }
  - { at: 90.859204, fault: Dead, on: [l1-agg-3] }
  - { at: 95.212863, until: 95.517187, fault: Dead, on: [small-3] }
healed: 110.072048
afterwards:
  - { after: 0.0, fault: Dead, on: l1-agg-2 }
  - { after: 0.767287, fault: WithoutNetwork, on: l1-agg-3 }
