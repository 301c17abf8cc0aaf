judge: timeline
cluster: { Fixture: sets-current }
version: V45
variant: Advertise
latencies: 100003
standby: true
by_sets: true
faults:
  - { at: 0.59626, until: 29.531571, fault: MaestroDown }
  - { at: 9.437086, until: 33.371865, fault: { OutOfReach: { refuses: false } }, on: [l1-agg-2] }
  - { at: 11.510273, fault: { Meddling: 419 }, on: [l1-agg-3] }
  - { at: 25.118919, until: 36.313681, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-3] }
  - { at: 39.110287, until: 77.672541, fault: { Refusing: prdcr_start_regex }, on: [l1-agg-1] }
  - { at: 63.255246, until: 74.396836, fault: Dead, on: [l1-agg-3] }
  - { at: 73.637691, until: 80.84485, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-3] }
  - { at: 87.332864, until: 92.120849, fault: { OutOfReach: { refuses: false } }, on: [l1-agg-3] }
healed: 95.050573
afterwards:
  - { after: 0.0, fault: Dead, on: l1-agg-1 }
  - { after: 0.502789, fault: Dead, on: l1-agg-3 }
