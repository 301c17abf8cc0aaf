judge: timeline
cluster: Uneven
version: V45
variant: Aliased
latencies: 51077553
standby: true
by_sets: true
faults:
  - { at: 8.672513, until: 8.826749, fault: { OutOfReach: { refuses: false } }, on: [big-1] }
  - { at: 31.163977, until: 49.738249, fault: Hanging, on: [small-1] }
  - { at: 36.971383, until: 69.774196, fault: MaestroDown }
  - { at: 40.686237, until: 64.456455, fault: Dead, on: [l1-agg-1] }
  - { at: 48.111404, until: 85.586441, fault: Hanging, on: [l1-agg-2] }
  - { at: 53.612102, fault: { SampleEvery: 2 } }
  - { at: 80.904807, until: 81.508705, fault: MaestroDown }
  - { at: 86.846056, fault: { OutOfReach: { refuses: false } }, on: [l2-agg] }
healed: 95.799111
afterwards:
  - { after: 0.0, fault: Hanging, on: l1-agg-3 }
  - { after: 0.528169, fault: WithoutPower, on: l1-agg-1 }
