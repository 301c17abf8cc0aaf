judge: timeline
cluster: { Fixture: basic-current }
version: Main
variant: Advertise
latencies: 29670243
faults:
  - { at: 1.768499, fault: Toggled, on: [sampler-6] }
healed: 95.0
