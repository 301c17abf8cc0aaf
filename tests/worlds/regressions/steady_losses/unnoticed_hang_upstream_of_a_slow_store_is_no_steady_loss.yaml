judge: standbys
cluster: { Fixture: two-groups-current }
version: V45
variant: Advertise
latencies: 8671804
standby: true
slow: { top: 1.103234 }
faults:
  - { at: 81.89, until: 83.59, fault: Hanging, on: [agg-a-2] }
healed: 95.0
