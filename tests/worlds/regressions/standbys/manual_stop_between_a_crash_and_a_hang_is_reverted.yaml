judge: standbys
cluster: { Generated: [12, 4, 2] }
version: Main
variant: Sets
latencies: 28484106
standby: true
max_daemons_per_step: 3
faults:
  - { at: 17.53785, until: 20.358125, fault: Dead, on: [l1-agg-4] }
  - { at: 27.771034, fault: { Meddling: 468 }, on: [l1-agg-1] }
  - { at: 32.876544, until: 35.599256, fault: Hanging, on: [l1-agg-3] }
  - { at: 40.080483, until: 40.230436, fault: { OutOfReach: { refuses: true } }, on: [sampler-7] }
  - { at: 42.326503, fault: Toggled, on: [sampler-9] }
  - { at: 65.832227, until: 73.949295, fault: MaestroDown }
  - { at: 85.474211, fault: { Refusing: prdcr_add }, on: [sampler-10] }
healed: 110.640189
afterwards:
  - { after: 0.0, fault: WithoutNetwork, on: l1-agg-3 }
  - { after: 0.809485, fault: Dead, on: l1-agg-2 }
  - { after: 0.035117, fault: Hanging, on: l2-agg-2 }
