# Few values of `latencies` show this defect, such as 73668254:
# Level 3 fetches before level 2, and so is a sample behind. A boost on level 2 lets it catch up, which skips that sample.
# The slow daemons and the set without a sample keep the boost running for 18 s after the handover.
judge: timeline
cluster: { Fixture: three-levels-current }
bystanders:
  - { SlowPlugin: { interval_s: 300, has_updater: true } }
version: Main
variant: Aliased
latencies: 16030098
slow: { l1-agg-1: 1.103845, l2-agg-1: 1.264392 }
faults:
  - { at: 94.495526, until: 95.025949, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-1] }
healed: 110.0
