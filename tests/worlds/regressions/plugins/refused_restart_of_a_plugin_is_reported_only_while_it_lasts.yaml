judge: timeline
cluster: { Fixture: basic-current }
version: Main
variant: Aliased
latencies: 92105190
three_instances: true
faults:
  - { at: 88.002808, until: 107.064688, fault: { Refusing: start }, on: [sampler-1] }
  - { at: 103.996967, fault: { SampleEvery: 2 } }
healed: 110.0
