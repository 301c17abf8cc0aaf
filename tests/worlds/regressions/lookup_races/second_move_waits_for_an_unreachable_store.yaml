judge: timeline
cluster: { Fixture: three-levels-current }
version: V45
variant: Sets
latencies: 48440950
faults:
  - { at: 14.898712, until: 48.423437, fault: { OutOfReach: { refuses: false } }, on: [l3-agg] }
  - { at: 20.561821, until: 22.076931, fault: Drained, on: [l2-agg-1] }
healed: 95.0
