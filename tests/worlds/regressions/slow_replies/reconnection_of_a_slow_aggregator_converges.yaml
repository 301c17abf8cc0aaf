judge: timeline
cluster: { Fixture: basic-current }
version: Main
variant: Advertise
latencies: 0
slow: { l1-agg-1: 0.155586, l1-agg-3: 0.418568, l2-agg: 1.229986 }
faults:
  - { at: 33.929028, until: 35.208646, fault: { Refusing: updtr_start }, on: [l1-agg-3] }
  - { at: 51.062885, fault: { BrokenBatch: 947 }, on: [l1-agg-2] }
  - { at: 74.031308, until: 75.117638, fault: { OutOfReach: { refuses: true } }, on: [sampler-4] }
  - { at: 77.420111, until: 79.275645, fault: MaestroDown }
  - { at: 82.570033, fault: Toggled, on: [sampler-3] }
healed: 95.0
