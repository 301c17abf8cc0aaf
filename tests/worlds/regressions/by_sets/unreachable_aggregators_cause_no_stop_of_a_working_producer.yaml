judge: timeline
cluster: Uneven
version: Main
variant: Sets
latencies: 45226312
by_sets: true
faults:
  - { at: 39.625944, until: 77.706779, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-3] }
  - { at: 55.727611, until: 91.738222, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-1] }
healed: 110.580802
