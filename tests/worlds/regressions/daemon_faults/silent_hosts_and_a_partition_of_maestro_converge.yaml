judge: timeline
cluster: { StaggeredFixture: three-levels-current }
version: V44
variant: Sets
latencies: 100037
faults:
  - { at: 35.553411, until: 92.903025, fault: WithoutNetwork, on: [l2-agg-2] }
  - { at: 45.00694, until: 57.510471, fault: WithoutPower, on: [sampler-5] }
  - at: 88.593959
    until: 117.505667
    fault: { OutOfReach: { refuses: false } }
    on:
      - l1-agg-1
      - l1-agg-2
      - l1-agg-3
      - l2-agg-1
      - l2-agg-2
      - l3-agg
      - sampler-1
      - sampler-2
      - sampler-3
      - sampler-4
      - sampler-5
      - sampler-6
  - { at: 110.977928, fault: WithoutNetwork, on: [l3-agg] }
healed: 125.016782
afterwards:
  - { after: 0.0, fault: WithoutPower, on: l1-agg-1 }
  - { after: 0.457438, fault: WithoutNetwork, on: l1-agg-2 }
  - { after: 0.033873, fault: Hanging, on: l2-agg-2 }
