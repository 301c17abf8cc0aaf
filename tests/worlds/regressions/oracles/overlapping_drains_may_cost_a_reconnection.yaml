judge: timeline
cluster: Uneven
version: Main
variant: Sets
latencies: 65563124
by_sets: true
faults:
  - { at: 47.654658, until: 55.246886, fault: Drained, on: [l1-agg-2] }
  - { at: 57.0676, fault: Drained, on: [l1-agg-3] }
  - { at: 72.371389, fault: Toggled, on: [small-3] }
  - { at: 89.150971, until: 105.327847, fault: { Refusing: updtr_start }, on: [l1-agg-2] }
healed: 110.470519
