judge: timeline
cluster: { Fixture: three-levels-current }
stretch: 10
version: Main
variant: Peers
latencies: 12030600
slow: { l1-agg-2: 1.163966 }
faults:
  - { at: 120.93406, until: 160.265348, fault: Hanging, on: [l1-agg-3] }
healed: 130.0
