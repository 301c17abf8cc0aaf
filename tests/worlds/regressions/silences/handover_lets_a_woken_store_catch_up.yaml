judge: timeline
cluster: { Fixture: two-groups-current }
version: Main
variant: Sets
latencies: 39614199
faults:
  - { at: 15.947617, until: 22.441761, fault: Drained, on: [agg-a-2] }
  - { at: 25.31676, until: 26.704102, fault: Hanging, on: [top] }
healed: 110.0
