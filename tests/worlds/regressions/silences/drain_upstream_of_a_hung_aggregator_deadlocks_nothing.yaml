judge: timeline
cluster: { Fixture: three-levels-current }
version: Main
variant: Peers
latencies: 11236776
faults:
  - { at: 85.111316, until: 117.174663, fault: Hanging, on: [l2-agg-1] }
  - { at: 101.823585, until: 147.91985, fault: Drained, on: [l1-agg-1] }
healed: 110.0
