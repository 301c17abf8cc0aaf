judge: standbys
cluster: { Fixture: two-groups-current }
version: Main
variant: Aliased
latencies: 52953537
standby: true
faults:
  - { at: 23.083992, until: 56.281313, fault: { Refusing: prdcr_stop }, on: [agg-b-2] }
  - { at: 43.021751, until: 107.948054, fault: Drained, on: [agg-b-2] }
healed: 95.0
