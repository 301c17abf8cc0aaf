judge: timeline
cluster: { Generated: [24, 5, 2] }
version: V45
variant: Sets
latencies: 478
max_daemons_per_step: 3
max_handovers: 2
faults:
  - { at: 19.008992, until: 21.658715, fault: MaestroDown }
  - { at: 33.434807, until: 34.272227, fault: Dead, on: [l1-agg-5] }
  - { at: 46.54182, fault: { Meddling: 922 }, on: [l2-agg-1] }
  - { at: 74.085922, fault: Toggled, on: [sampler-10] }
  - { at: 80.17404, until: 103.766921, fault: Dead, on: [sampler-17] }
healed: 110.536647
afterwards:
  - { after: 0.0, fault: WithoutPower, on: l1-agg-1 }
  - { after: 0.246324, fault: WithoutPower, on: l1-agg-5 }
  - { after: 0.495691, fault: Hanging, on: l2-agg-2 }
