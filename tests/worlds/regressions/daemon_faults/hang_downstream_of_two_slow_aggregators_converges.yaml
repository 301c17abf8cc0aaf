judge: timeline
cluster: { Fixture: three-levels-current }
version: V45
variant: Peers
latencies: 100051
max_daemons_per_step: 3
slow: { l1-agg-2: 0.912885, l1-agg-3: 1.496993 }
faults:
  - { at: 21.829965, until: 23.011354, fault: MaestroDown }
  - { at: 70.685678, until: 71.871124, fault: Dead, on: [sampler-6] }
  - { at: 75.766444, fault: Hanging, on: [l2-agg-1] }
healed: 95.011763
afterwards:
  - { after: 0.0, fault: Hanging, on: l1-agg-3 }
  - { after: 0.655192, fault: Dead, on: l1-agg-2 }
  - { after: 0.473076, fault: WithoutNetwork, on: l2-agg-2 }
