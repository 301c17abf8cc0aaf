judge: timeline
cluster: { Generated: [12, 3, 1] }
stretch: 10
version: Main
variant: Aliased
latencies: 60079236
faults:
  - { at: 70.533221, until: 119.400262, fault: WithoutNetwork, on: [sampler-7] }
  - { at: 109.697151, until: 159.440144, fault: WithoutPower, on: [l2-agg-1] }
healed: 145.0
