judge: timeline
cluster: { Fixture: basic-current }
version: V45
variant: Peers
latencies: 15281869
standby: true
slow: { l1-agg-1: 1.427991 }
faults:
  - { at: 57.843376, until: 98.136497, fault: Drained, on: [l1-agg-1] }
healed: 110.0
