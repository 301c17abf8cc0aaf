judge: timeline
cluster: { Fixture: basic-current }
version: V45
variant: Peers
latencies: 20
three_instances: true
max_handovers: 2
slow: { l2-agg: 1.450419, sampler-4: 1.25922, sampler-5: 0.435351 }
faults:
  - { at: 22.666102, until: 25.333258, fault: { Peer: { Stop: { instance: 2, resigns: false } } } }
  - { at: 44.932029, until: 47.404126, fault: { Peer: EtcdDown } }
  - { at: 49.7526, until: 50.358646, fault: { Peer: { Blind: 2 } } }
  - { at: 50.490852, until: 53.404935, fault: { Peer: { Stop: { instance: 3, resigns: false } } } }
  - { at: 50.622083, until: 52.506056, fault: { Refusing: updtr_del }, on: [l1-agg-3] }
  - { at: 67.022033, until: 68.25919, fault: { OutOfReach: { refuses: true } }, on: [l2-agg] }
  - { at: 78.080841, until: 80.374211, fault: Dead, on: [l1-agg-1] }
  - { at: 81.636209, until: 84.441341, fault: { Peer: { Stop: { instance: 1, resigns: false } } } }
  - { at: 86.919206, fault: Dead, on: [l1-agg-1] }
  - { at: 104.839672, until: 106.166903, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-2] }
healed: 110.796116
afterwards:
  - { after: 0.0, fault: WithoutNetwork, on: l1-agg-2 }
  - { after: 0.048804, fault: Hanging, on: l1-agg-1 }
