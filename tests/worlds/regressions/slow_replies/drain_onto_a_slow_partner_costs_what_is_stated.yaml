judge: plans
cluster: { Fixture: three-levels-current }
version: V45
variant: Advertise
latencies: 1316329
slow: { l1-agg-2: 1.332704 }
faults:
  - { at: 90.858951, until: 120.858951, fault: Drained, on: [l1-agg-3] }
healed: 330.858951
