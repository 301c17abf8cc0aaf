judge: timeline
cluster: { Fixture: two-groups-current }
version: V45
variant: Sets
latencies: 76643794
slow: { agg-a-2: 1.063396 }
faults:
  - { at: 20.67112, until: 105.580941, fault: Drained, on: [agg-a-1] }
  - { at: 43.206794, until: 66.028885, fault: MaestroDown }
  - { at: 87.590458, fault: Dead, on: [top] }
healed: 110.002237
