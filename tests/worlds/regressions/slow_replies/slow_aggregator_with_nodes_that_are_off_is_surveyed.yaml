judge: standbys
cluster: { Fixture: two-groups-current }
bystanders:
  - { NodesAreOff: { are_managed: false } }
version: Main
variant: Advertise
latencies: 89756823
standby: true
slow: { agg-a-1: 1.328642 }
faults: []
healed: 95.0
