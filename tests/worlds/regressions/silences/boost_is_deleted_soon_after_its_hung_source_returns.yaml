judge: status
cluster: { Fixture: three-levels-current }
version: V45
variant: Sets
latencies: 5960891
faults:
  - { at: 103.370849, until: 154.587472, fault: Hanging, on: [sampler-3] }
  - { at: 106.18148, until: 131.741331, fault: Hanging, on: [sampler-4] }
  - { at: 117.409655, until: 148.41501, fault: Dead, on: [l1-agg-3] }
  - { at: 159.067715, fault: Hanging, on: [l1-agg-3] }
  - { at: 160.910837, fault: Hanging, on: [sampler-3] }
healed: 220.0
