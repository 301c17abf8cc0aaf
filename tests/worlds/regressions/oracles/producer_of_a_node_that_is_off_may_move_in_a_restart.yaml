# A scout is on a visit when maestro restarts.
judge: standbys
cluster: { Generated: [24, 24, 2] }
bystanders:
  - { NodesAreOff: { are_managed: false } }
version: V45
variant: Sets
latencies: 97915069
standby: true
faults: []
healed: 95.0
