# Two temporary updaters must not look the same sets up on both paths at one tick.
judge: timeline
cluster: { Fixture: two-groups-current }
version: Main
variant: Peers
latencies: 1345230
max_daemons_per_step: 3
max_handovers: 2
slow: { beta-5: 0.614736, top: 1.13255 }
faults:
  - { at: 71.59997, until: 76.069728, fault: Dead, on: [agg-b-2] }
  - { at: 104.339848, fault: { SampleEvery: 1 } }
healed: 110.769449
afterwards:
  - { after: 0.0, fault: Dead, on: agg-a-2 }
  - { after: 0.691942, fault: Dead, on: agg-b-2 }
