judge: status
cluster: { Fixture: three-levels-current }
version: Main
variant: Aliased
latencies: 98324973
faults:
  - { at: 29.930711, fault: Hanging, on: [sampler-1] }
  - { at: 31.930711, until: 91.930711, fault: Hanging, on: [l1-agg-3] }
  - { at: 39.930711, fault: Hanging, on: [sampler-3] }
  - { at: 52.930711, until: 93.930711, fault: Hanging, on: [l1-agg-2] }
  - { at: 78.930711, fault: Hanging, on: [l2-agg-2] }
  - { at: 124.930711, fault: Hanging, on: [l1-agg-2] }
  - { at: 178.930711, fault: Hanging, on: [l1-agg-3] }
  - { at: 191.930711, fault: Hanging, on: [l2-agg-1] }
healed: 220.930711
