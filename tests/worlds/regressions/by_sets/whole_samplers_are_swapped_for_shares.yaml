judge: timeline
cluster: { Fixture: sets-current }
version: V45
variant: Peers
latencies: 55660027
by_sets: true
faults:
  - { at: 78.255069, fault: Toggled, on: [sampler-3] }
  - { at: 91.525551, fault: Toggled, on: [sampler-1] }
healed: 110.0
