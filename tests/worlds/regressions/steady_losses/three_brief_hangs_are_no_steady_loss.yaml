judge: timeline
cluster: Uneven
version: V45
variant: Advertise
latencies: 60188951
by_sets: true
faults:
  - { at: 7.454975, until: 8.884752, fault: Hanging, on: [l1-agg-1] }
  - { at: 38.809961, until: 39.800567, fault: Hanging, on: [l1-agg-2] }
  - { at: 89.381583, until: 128.020305, fault: Hanging, on: [small-1] }
healed: 95.0
