judge: timeline
cluster: { Fixture: three-levels-current }
version: Main
variant: Sets
latencies: 4
three_instances: true
max_daemons_per_step: 3
slow: { l2-agg-1: 1.261093, sampler-2: 0.482704, sampler-5: 0.148364 }
faults:
  - { at: 51.540001, until: 53.056667, fault: { Peer: { CutFromEtcd: 3 } } }
  - { at: 52.349285, until: 83.472298, fault: Drained, on: [l3-agg] }
  - { at: 71.11063, until: 71.760204, fault: { Peer: { Stop: { instance: 3, resigns: false } } } }
  - { at: 80.073274, fault: Drained, on: [l3-agg] }
  - { at: 82.685781, until: 83.91005, fault: { Peer: { Pause: 1 } } }
  - { at: 85.917552, until: 87.934452, fault: { Peer: { Stop: { instance: 1, resigns: false } } } }
  - { at: 86.726699, until: 104.494982, fault: { Peer: { Stop: { instance: 2, resigns: false } } } }
  - { at: 88.392185, fault: Drained, on: [l1-agg-3] }
  - { at: 103.843748, until: 108.750616, fault: { Peer: { CutFromEtcd: 2 } } }
healed: 110.050552
