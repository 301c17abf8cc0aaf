judge: plans
cluster: { Fixture: basic-current }
version: V45
variant: Aliased
latencies: 28450471
slow: { l1-agg-2: 1.257028 }
faults:
  - { at: 90.605491, until: 120.605491, fault: Drained, on: [l1-agg-2] }
healed: 330.605491
