judge: timeline
cluster: { Fixture: basic-current }
version: Main
variant: Peers
latencies: 51490368
slow: { l1-agg-1: 0.19652, l1-agg-3: 0.652242, sampler-8: 0.719675 }
faults:
  - { at: 20.802318, until: 23.743477, fault: { OutOfReach: { refuses: false } }, on: [sampler-3] }
  - { at: 25.664049, until: 27.9765, fault: Dead, on: [l1-agg-1] }
  - { at: 39.580576, fault: { BrokenBatch: 4 }, on: [l1-agg-1] }
  - { at: 57.424539, fault: Toggled, on: [sampler-4] }
  - { at: 70.802981, until: 73.025745, fault: { Refusing: updtr_del }, on: [l1-agg-3] }
  - { at: 79.472721, until: 79.836396, fault: MaestroDown }
  - { at: 97.471801, until: 99.724291, fault: Hanging, on: [l1-agg-1] }
healed: 110.894537
afterwards:
  - { after: 0.0, fault: Hanging, on: l1-agg-1 }
  - { after: 0.476186, fault: Hanging, on: l1-agg-3 }
