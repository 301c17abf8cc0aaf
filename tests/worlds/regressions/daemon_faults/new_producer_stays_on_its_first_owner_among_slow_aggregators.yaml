judge: timeline
cluster: { Fixture: three-levels-current }
version: Main
variant: Advertise
latencies: 91205973
max_handovers: 2
slow: { l1-agg-1: 0.397503, l1-agg-2: 0.835038, sampler-6: 1.212305 }
faults:
  - { at: 2.720789, until: 36.14662, fault: { OutOfReach: { refuses: false } }, on: [l3-agg] }
healed: 95.79161
afterwards:
  - { after: 0.0, fault: WithoutNetwork, on: l1-agg-2 }
  - { after: 0.317609, fault: Dead, on: l1-agg-3 }
  - { after: 0.667626, fault: Hanging, on: l2-agg-1 }
