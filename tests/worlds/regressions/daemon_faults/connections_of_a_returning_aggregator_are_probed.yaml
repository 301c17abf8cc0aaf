# A replaced aggregator gets its producers back when another one fails, and must not wait for TCP on dead connections.
judge: timeline
cluster: { Generated: [12, 3, 1] }
version: V45
variant: Peers
latencies: 21353569
faults:
  - { at: 41.520162, until: 100.804089, fault: WithoutNetwork, on: [l1-agg-3] }
  - { at: 77.747792, until: 99.824924, fault: Hanging, on: [l1-agg-2] }
  - { at: 100.029163, fault: WithoutNetwork, on: [l1-agg-1] }
healed: 125.621061
afterwards:
  - { after: 0.0, fault: WithoutNetwork, on: l1-agg-2 }
  - { after: 0.453719, fault: Dead, on: l1-agg-3 }
