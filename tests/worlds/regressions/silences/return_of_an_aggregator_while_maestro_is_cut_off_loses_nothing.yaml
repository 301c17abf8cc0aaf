judge: timeline
cluster: { Generated: [12, 4, 2] }
version: V44
variant: Advertise
latencies: 60751595
three_instances: true
faults:
  - { at: 63.240425, until: 120.350748, fault: WithoutNetwork, on: [l1-agg-3] }
  -
    at: 104.345026
    until: 153.057508
    fault: { OutOfReach: { refuses: false } }
    on: [l1-agg-1, l1-agg-2, l1-agg-3, l1-agg-4, l2-agg-1, l2-agg-2]
healed: 125.0
