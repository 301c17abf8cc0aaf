judge: timeline
cluster: { Fixture: basic-current }
version: Main
variant: Advertise
latencies: 44851596
max_handovers: 2
faults:
  - { at: 34.871796, until: 63.09744, fault: { Refusing: prdcr_stop }, on: [l2-agg] }
  - { at: 61.544899, fault: Toggled, on: [sampler-2] }
  - { at: 78.520622, fault: { Meddling: 755 }, on: [l1-agg-1] }
healed: 110.13857
afterwards:
  - { after: 0.0, fault: WithoutPower, on: l1-agg-3 }
  - { after: 0.229532, fault: Dead, on: l1-agg-1 }
