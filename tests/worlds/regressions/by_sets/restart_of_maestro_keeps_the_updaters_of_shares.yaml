judge: timeline
cluster: Tree
bystanders:
  - { SlowPlugin: { interval_s: 60, has_updater: true } }
version: V45
variant: Sets
latencies: 10943631
faults: []
healed: 339.826891
