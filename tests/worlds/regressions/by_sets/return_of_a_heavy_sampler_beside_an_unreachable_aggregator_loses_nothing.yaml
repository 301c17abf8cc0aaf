judge: timeline
cluster: Uneven
version: Main
variant: Peers
latencies: 34
by_sets: true
faults:
  - { at: 61.185334, fault: Toggled, on: [big-2] }
  - { at: 92.039341, fault: Toggled, on: [big-2] }
  - { at: 93.003872, fault: { OutOfReach: { refuses: false } }, on: [l1-agg-1] }
healed: 110.996953
