judge: standbys
cluster: { Fixture: three-levels-current }
version: Main
variant: Aliased
latencies: 44378805
standby: true
faults:
  - { at: 0.622171, fault: Toggled, on: [sampler-6] }
healed: 95.0
