judge: standbys
cluster: { Fixture: three-levels-current }
version: Main
variant: Aliased
latencies: 6747183
standby: true
slow: { l2-agg-2: 1.40967 }
faults:
  - { at: 61.846142, until: 133.02308, fault: Drained, on: [l2-agg-2] }
healed: 95.0
