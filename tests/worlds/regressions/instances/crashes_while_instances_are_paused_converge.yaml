judge: timeline
cluster: { Fixture: two-groups-current }
version: V44
variant: Sets
latencies: 35
three_instances: true
max_daemons_per_step: 3
faults:
  - { at: 2.903409, until: 9.961164, fault: { Peer: EtcdDown } }
  - { at: 16.042982, until: 37.363462, fault: { Peer: { Pause: 2 } } }
  - { at: 19.71432, until: 43.654709, fault: Dead, on: [beta-2] }
  - { at: 44.065362, until: 61.898485, fault: Dead, on: [agg-b-2] }
  - { at: 58.842034, until: 80.737747, fault: { Peer: { Stop: { instance: 3, resigns: true } } } }
  - { at: 65.486676, until: 86.94322, fault: { Peer: { Pause: 3 } } }
  - { at: 72.558498, until: 82.585052, fault: { OutOfReach: { refuses: false } }, on: [agg-b-1] }
  - { at: 76.741732, until: 79.085297, fault: { Peer: { CutFromEtcd: 3 } } }
  - { at: 82.760259, until: 94.027039, fault: Dead, on: [alpha-4] }
  - { at: 84.912938, until: 87.027919, fault: Hanging, on: [agg-a-2] }
healed: 95.757967
afterwards:
  - { after: 0.0, fault: WithoutPower, on: agg-a-2 }
  - { after: 0.338692, fault: Hanging, on: agg-b-1 }
