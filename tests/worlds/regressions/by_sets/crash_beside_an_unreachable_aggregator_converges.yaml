judge: timeline
cluster: Uneven
version: V45
variant: Peers
latencies: 1
by_sets: true
faults:
  - { at: 20.854, until: 59.949849, fault: Dead, on: [l1-agg-3] }
  - { at: 46.258181, until: 80.959772, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-1] }
healed: 95.356637
