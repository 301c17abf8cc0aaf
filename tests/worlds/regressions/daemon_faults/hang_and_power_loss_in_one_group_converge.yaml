judge: timeline
cluster: { Generated: [12, 3, 1] }
version: V44
variant: Peers
latencies: 100034
faults:
  - { at: 34.90134, until: 85.981935, fault: Hanging, on: [l1-agg-1] }
  - { at: 63.092447, until: 119.646195, fault: WithoutPower, on: [l1-agg-2] }
healed: 125.311989
afterwards:
  - { after: 0.0, fault: WithoutPower, on: l1-agg-2 }
  - { after: 0.454267, fault: WithoutNetwork, on: l1-agg-3 }
