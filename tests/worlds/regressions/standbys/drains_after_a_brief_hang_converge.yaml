judge: standbys
cluster: { Fixture: three-levels-current }
version: Main
variant: Sets
latencies: 27918639
standby: true
max_daemons_per_step: 3
max_handovers: 2
faults:
  - { at: 13.341827, until: 13.649836, fault: Hanging, on: [l1-agg-3] }
  - { at: 23.607914, until: 73.168924, fault: Drained, on: [l1-agg-3] }
  - { at: 25.747057, until: 49.002666, fault: Drained, on: [l1-agg-3] }
  - { at: 29.974438, until: 32.533899, fault: { OutOfReach: { refuses: false } }, on: [l1-agg-1] }
  - { at: 58.00421, fault: { SampleEvery: 2 } }
  - { at: 59.10261, fault: Drained, on: [l3-agg] }
healed: 95.295428
afterwards:
  - { after: 0.0, fault: WithoutNetwork, on: l1-agg-1 }
  - { after: 0.314245, fault: Hanging, on: l1-agg-2 }
  - { after: 0.962689, fault: Dead, on: l2-agg-1 }
