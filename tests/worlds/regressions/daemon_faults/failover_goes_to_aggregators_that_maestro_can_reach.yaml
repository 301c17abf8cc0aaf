judge: timeline
cluster: { Generated: [12, 4, 2] }
version: V45
variant: Advertise
latencies: 21329410
faults:
  - { at: 51.767546, until: 104.340563, fault: { OutOfReach: { refuses: false } }, on: [l1-agg-1, l1-agg-2] }
  - { at: 88.709602, fault: WithoutNetwork, on: [l1-agg-4] }
healed: 125.588503
afterwards:
  - { after: 0.0, fault: WithoutNetwork, on: l1-agg-2 }
  - { after: 0.310773, fault: Hanging, on: l1-agg-3 }
  - { after: 0.593272, fault: Dead, on: l2-agg-2 }
