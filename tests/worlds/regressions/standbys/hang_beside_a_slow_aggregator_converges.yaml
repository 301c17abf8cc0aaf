judge: standbys
cluster: { Fixture: three-levels-current }
version: Main
variant: Sets
latencies: 42003960
standby: true
slow: { l1-agg-2: 0.443165, sampler-1: 1.49987, sampler-2: 0.935653 }
faults:
  - { at: 26.225961, until: 50.595616, fault: Hanging, on: [l1-agg-1] }
  - { at: 61.865333, until: 63.674249, fault: { OutOfReach: { refuses: false } }, on: [l2-agg-1] }
  - { at: 80.904946, fault: { Meddling: 708 }, on: [l1-agg-2] }
  - { at: 100.112983, fault: { SampleEvery: 2 } }
healed: 110.754554
afterwards:
  - { after: 0.0, fault: WithoutNetwork, on: l1-agg-2 }
  - { after: 0.045261, fault: Dead, on: l1-agg-3 }
  - { after: 0.233423, fault: Hanging, on: l2-agg-2 }
