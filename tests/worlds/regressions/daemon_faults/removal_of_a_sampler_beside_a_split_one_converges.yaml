judge: timeline
cluster: { Generated: [12, 4, 2] }
version: Main
variant: Sets
latencies: 282
max_daemons_per_step: 3
faults:
  - { at: 21.301718, fault: Toggled, on: [sampler-6] }
healed: 110.920235
afterwards:
  - { after: 0.0, fault: WithoutNetwork, on: l1-agg-1 }
  - { after: 0.487082, fault: Dead, on: l1-agg-3 }
  - { after: 0.675612, fault: Hanging, on: l2-agg-1 }
