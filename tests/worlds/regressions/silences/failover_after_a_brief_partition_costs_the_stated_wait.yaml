judge: timeline
cluster: { Generated: [12, 4, 2] }
version: Main
variant: Aliased
latencies: 55894593
standby: true
faults:
  - { at: 68.628431, until: 75.7006, fault: { OutOfReach: { refuses: false } }, on: [l2-agg-1, l2-agg-2] }
  - { at: 103.416191, until: 158.594559, fault: WithoutNetwork, on: [l2-agg-2] }
healed: 125.0
