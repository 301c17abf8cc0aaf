# With most other values of `latencies`, the hang of agg-a-1 loses more than the manual states.
judge: standbys
cluster: { Fixture: two-groups-current }
version: Main
variant: Aliased
latencies: 43586478
standby: true
max_daemons_per_step: 3
max_handovers: 2
slow: { top: 1.438179 }
faults:
  - { at: 36.263171, until: 76.259953, fault: Hanging, on: [agg-a-1] }
  - { at: 82.066527, until: 98.902399, fault: Dead, on: [agg-b-1] }
healed: 110.0
