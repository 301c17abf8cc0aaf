judge: timeline
cluster: Uneven
version: V45
variant: Peers
latencies: 51869339
by_sets: true
faults:
  - { at: 31.531348, until: 46.921855, fault: Hanging, on: [big-1] }
  - { at: 39.811652, until: 41.093327, fault: Dead, on: [l1-agg-1] }
healed: 95.0
