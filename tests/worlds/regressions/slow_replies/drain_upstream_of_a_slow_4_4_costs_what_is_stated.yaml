judge: plans
cluster: { Fixture: basic-current }
version: V44
variant: Advertise
latencies: 32273522
slow: { l2-agg: 1.470575 }
faults:
  - { at: 90.720485, until: 120.720485, fault: Drained, on: [l1-agg-1] }
healed: 290.720485
