judge: status
cluster: { Fixture: basic-current }
version: Main
variant: Peers
latencies: 93361016
faults:
  - { at: 28.925224, until: 32.642448, fault: Hanging, on: [sampler-1] }
  - { at: 193.151524, fault: Hanging, on: [sampler-1] }
healed: 220.0
