judge: timeline
cluster: Uneven
version: Main
variant: Aliased
latencies: 44989588
standby: true
by_sets: true
faults:
  - { at: 33.958109, until: 41.237236, fault: { Refusing: start }, on: [l1-agg-3] }
  - { at: 61.047562, until: 62.868642, fault: { Refusing: prdcr_add }, on: [l2-agg] }
  - { at: 73.042409, fault: { SampleEvery: 2 } }
  - { at: 73.291194, until: 78.828011, fault: { Refusing: prdcr_add }, on: [l1-agg-1] }
  - { at: 79.988579, until: 90.989703, fault: MaestroDown }
  - { at: 86.109019, fault: { Refusing: prdcr_add }, on: [l1-agg-3] }
healed: 110.460467
afterwards:
  - { after: 0.0, fault: WithoutNetwork, on: l1-agg-3 }
  - { after: 0.96487, fault: Hanging, on: l1-agg-1 }
