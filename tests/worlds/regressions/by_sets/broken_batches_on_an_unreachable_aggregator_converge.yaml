judge: timeline
cluster: Uneven
version: V45
variant: Peers
latencies: 9159305
by_sets: true
faults:
  - { at: 6.838971, until: 27.971406, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-1] }
  - { at: 14.5385, until: 16.112354, fault: { Refusing: updtr_add }, on: [l1-agg-1] }
  - { at: 28.476132, fault: { BrokenBatch: 13 }, on: [l1-agg-3] }
  - { at: 30.114452, until: 53.267898, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-3] }
  - { at: 49.760909, fault: { BrokenBatch: 13 }, on: [l1-agg-3] }
  - { at: 52.50304, until: 75.248372, fault: Hanging, on: [small-6] }
  - { at: 88.082295, until: 90.807228, fault: Dead, on: [small-5] }
healed: 95.744827
afterwards:
  - { after: 0.0, fault: WithoutPower, on: l1-agg-3 }
  - { after: 0.72491, fault: Dead, on: l1-agg-1 }
