judge: timeline
cluster: Tree
bystanders:
  - { SlowPlugin: { interval_s: 60, has_updater: true } }
version: V45
variant: Aliased
latencies: 81940343
faults:
  - { at: 82.855389, until: 83.855389, fault: Dead, on: [agg-3] }
  - { at: 105.952244, until: 106.952244, fault: Dead, on: [top] }
  - { at: 134.458746, until: 135.458746, fault: Dead, on: [node-6] }
healed: 309.561646
