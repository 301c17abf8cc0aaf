judge: timeline
cluster: { Fixture: basic-current }
stretch: 10
bystanders:
  - { NodesAreOff: { are_managed: false } }
version: V45
variant: Peers
latencies: 50276026
slow: { l1-agg-3: 0.205165 }
faults: []
healed: 95.0
