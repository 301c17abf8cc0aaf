# Each stop for l1-agg-3 expires behind another request, because the development branch may crash at a late one. The
# handover takes two minutes, so its cost comes long after its cause.
# breaks: LostWithoutCause
judge: timeline
cluster: { Fixture: basic-current }
version: Main
variant: Sets
latencies: 94363488
slow: { l1-agg-3: 1.261527 }
faults:
  - { at: 43.42818, until: 83.188886, fault: Dead, on: [l1-agg-3] }
  - { at: 53.008736, until: 92.027952, fault: { OutOfReach: { refuses: false } }, on: [l1-agg-3] }
  - { at: 104.79681, fault: Toggled, on: [sampler-1] }
healed: 110.0
