judge: timeline
cluster: { Fixture: three-levels-current }
version: V45
variant: Advertise
latencies: 75670102
three_instances: true
faults:
  - { at: 77.378815, fault: { OutOfReach: { refuses: true } }, on: [sampler-6] }
  - { at: 78.664889, fault: { SampleEvery: 1 } }
healed: 110.656271
