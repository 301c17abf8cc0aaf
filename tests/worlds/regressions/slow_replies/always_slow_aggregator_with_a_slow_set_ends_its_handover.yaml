judge: timeline
cluster: { StaggeredFixture: three-levels-current }
bystanders:
  - { SlowPlugin: { interval_s: 300, has_updater: true } }
version: Main
variant: Aliased
latencies: 16030098
slow: { l1-agg-1: 1.103845, l2-agg-1: 1.264392 }
faults:
  - { at: 94.495526, until: 95.025949, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-1] }
healed: 110.0
