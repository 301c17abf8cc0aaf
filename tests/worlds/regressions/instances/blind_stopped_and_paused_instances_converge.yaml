judge: timeline
cluster: { Fixture: basic-current }
version: V45
variant: Aliased
latencies: 10
three_instances: true
max_daemons_per_step: 3
faults:
  - { at: 24.1343, fault: { BrokenBatch: 0 }, on: [l1-agg-3] }
  - { at: 60.685095, until: 76.571977, fault: { Peer: { Blind: 1 } } }
  - { at: 65.969475, fault: Toggled, on: [sampler-4] }
  - { at: 68.322351, until: 73.962913, fault: { Peer: { Stop: { instance: 3, resigns: false } } } }
  - { at: 77.457701, until: 84.46057, fault: { Peer: { Stop: { instance: 2, resigns: true } } } }
  - { at: 84.067673, fault: { Peer: { Pause: 2 } } }
  - { at: 102.174342, fault: { Peer: { Stop: { instance: 1, resigns: false } } } }
healed: 110.130878
afterwards:
  - { after: 0.0, fault: WithoutPower, on: l1-agg-1 }
  - { after: 0.599045, fault: WithoutPower, on: l1-agg-3 }
