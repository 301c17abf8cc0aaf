judge: timeline
cluster: { Fixture: basic-current }
bystanders:
  - { NodesAreOff: { are_managed: false } }
  - OutOfReach
version: Main
variant: Aliased
latencies: 60339465
slow: { l1-agg-3: 0.811327, sampler-4: 0.954457 }
faults:
  - { at: 4.696437, fault: { BrokenBatch: 298 }, on: [l1-agg-2] }
  - { at: 7.040995, until: 43.670252, fault: Hanging, on: [l1-agg-3] }
  - { at: 7.477847, fault: Toggled, on: [sampler-8] }
  - { at: 15.907175, until: 17.90965, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-2] }
  - { at: 16.373021, until: 16.534116, fault: Hanging, on: [l1-agg-2] }
  - { at: 22.072884, until: 24.465647, fault: Hanging, on: [l1-agg-3] }
  - { at: 51.719648, until: 57.556648, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-2] }
healed: 95.0
afterwards:
  - { after: 0.636907, fault: WithoutPower, on: l1-agg-2 }
  - { after: 0.507815, fault: WithoutPower, on: l1-agg-3 }
