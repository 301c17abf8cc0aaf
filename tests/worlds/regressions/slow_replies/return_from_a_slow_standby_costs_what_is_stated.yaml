judge: standbys
cluster: { Fixture: basic-current }
version: V45
variant: Aliased
latencies: 93850756
standby: true
slow: { l1-agg-1: 0.90784 }
faults:
  - { at: 28.327524, until: 62.292784, fault: Drained, on: [l1-agg-3] }
healed: 110.0
