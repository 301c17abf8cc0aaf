# A sampler restarts while two aggregators collect it. The storing aggregator needs 1.4 s for each response.
judge: timeline
cluster: { Fixture: basic-current }
version: V45
variant: Sets
latencies: 24
three_instances: true
max_daemons_per_step: 3
max_handovers: 2
slow: { l2-agg: 1.419072, sampler-3: 0.291247 }
faults:
  - { at: 16.947308, until: 17.40738, fault: { Peer: { Stop: { instance: 2, resigns: true } } } }
  - { at: 19.530139, until: 57.597635, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-3] }
  - { at: 30.012166, until: 30.819188, fault: Hanging, on: [l1-agg-2] }
  - { at: 30.013464, until: 31.418127, fault: Dead, on: [sampler-2] }
  - { at: 35.893166, until: 36.029512, fault: { Refusing: load }, on: [sampler-2] }
  - { at: 39.845897, fault: { BrokenBatch: 0 }, on: [l1-agg-1] }
  - { at: 40.990961, fault: { SampleEvery: 2 } }
  - { at: 59.647182, until: 62.447606, fault: { Peer: { Stop: { instance: 3, resigns: false } } } }
  - { at: 61.08374, until: 92.313701, fault: Hanging, on: [sampler-7] }
  - { at: 64.617515, until: 69.198899, fault: { Peer: { CutFromEtcd: 2 } } }
  - { at: 79.781275, fault: { Meddling: 72 }, on: [l2-agg] }
healed: 95.305406
afterwards:
  - { after: 0.0, fault: Dead, on: l1-agg-2 }
  - { after: 0.78281, fault: WithoutPower, on: l1-agg-3 }
