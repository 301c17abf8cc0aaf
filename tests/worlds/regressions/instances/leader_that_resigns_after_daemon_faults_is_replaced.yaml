judge: timeline
cluster: { Generated: [12, 4, 2] }
version: V44
variant: Peers
latencies: 44
three_instances: true
standby: true
max_handovers: 2
faults:
  - { at: 16.369397, until: 36.083811, fault: Dead, on: [l1-agg-2] }
  - { at: 31.319557, until: 33.320137, fault: Dead, on: [sampler-10] }
  - { at: 45.845037, until: 56.67588, fault: { Refusing: load }, on: [l1-agg-2] }
  - { at: 48.317106, until: 50.461787, fault: Hanging, on: [l1-agg-4] }
  - { at: 67.068113, fault: { Meddling: 810 }, on: [l1-agg-1] }
  - { at: 67.591331, until: 72.274724, fault: Dead, on: [l2-agg-2] }
  - { at: 92.925738, fault: { Peer: { Stop: { instance: 3, resigns: true } } } }
  - { at: 99.287322, until: 106.39459, fault: { Peer: { Blind: 1 } } }
  - { at: 104.869062, fault: { SampleEvery: 1 } }
healed: 110.445361
afterwards:
  - { after: 0.0, fault: Hanging, on: l1-agg-1 }
  - { after: 0.710188, fault: Hanging, on: l1-agg-3 }
  - { after: 0.616757, fault: Dead, on: l2-agg-2 }
