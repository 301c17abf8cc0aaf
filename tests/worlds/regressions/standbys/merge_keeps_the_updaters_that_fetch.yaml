judge: standbys
cluster: { Fixture: two-groups-current }
version: Main
variant: Aliased
latencies: 27003438
standby: true
max_daemons_per_step: 3
max_handovers: 2
slow: { agg-b-2: 0.897894, alpha-2: 1.376119, alpha-4: 0.959649 }
faults:
  - { at: 48.0981, until: 84.317812, fault: Hanging, on: [agg-b-2] }
healed: 110.252665
afterwards:
  - { after: 0.0, fault: Hanging, on: agg-a-2 }
  - { after: 0.388491, fault: Dead, on: agg-b-2 }
