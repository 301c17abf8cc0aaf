judge: status
cluster: { Fixture: three-levels-current }
version: Main
variant: Aliased
latencies: 50216077
faults:
  - { at: 41.363477, fault: Hanging, on: [l3-agg] }
  - { at: 100.018005, fault: Hanging, on: [sampler-2] }
  - { at: 128.632026, fault: Hanging, on: [l2-agg-1] }
  - { at: 129.575535, fault: Dead, on: [l1-agg-1] }
  - { at: 195.901674, fault: Hanging, on: [sampler-3] }
healed: 220.0
