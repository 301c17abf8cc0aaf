judge: timeline
cluster: { Fixture: three-levels-current }
version: V44
variant: Sets
latencies: 100055
three_instances: true
max_daemons_per_step: 3
max_handovers: 2
faults:
  - { at: 1.117764, until: 1.735135, fault: Hanging, on: [sampler-5] }
  - { at: 32.822032, fault: { SampleEvery: 1 } }
  - { at: 36.38201, fault: { SampleEvery: 1 } }
  - { at: 52.388198, until: 66.552742, fault: { Peer: { Stop: { instance: 2, resigns: false } } } }
  - { at: 52.570567, until: 57.79646, fault: { Peer: { Stop: { instance: 3, resigns: true } } } }
  - { at: 52.584964, until: 67.260874, fault: { Peer: { CutFromEtcd: 1 } } }
  - { at: 58.113764, until: 61.030434, fault: { Refusing: start }, on: [sampler-2] }
  - { at: 60.271254, fault: { BrokenBatch: 1 }, on: [l2-agg-1] }
  - { at: 61.753316, until: 91.376763, fault: { Peer: { Stop: { instance: 2, resigns: true } } } }
  - { at: 69.263974, until: 69.277283, fault: { Peer: { Pause: 3 } } }
  - { at: 73.039815, until: 84.283351, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-2] }
  - { at: 78.328349, until: 78.782128, fault: { Peer: { CutFromEtcd: 3 } } }
  - { at: 82.130563, fault: { Meddling: 431 }, on: [l3-agg] }
healed: 95.776663
afterwards:
  - { after: 0.0, fault: WithoutNetwork, on: l1-agg-2 }
  - { after: 0.898282, fault: WithoutPower, on: l1-agg-3 }
  - { after: 0.550991, fault: Dead, on: l2-agg-1 }
