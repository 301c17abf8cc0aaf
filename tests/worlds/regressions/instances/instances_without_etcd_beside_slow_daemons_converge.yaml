judge: timeline
cluster: { Fixture: two-groups-current }
version: V44
variant: Peers
latencies: 32
three_instances: true
slow: { agg-a-1: 0.239053, alpha-1: 0.203384, beta-1: 0.083144 }
faults:
  - { at: 48.399601, until: 50.024017, fault: { Peer: EtcdDown } }
  - { at: 54.312565, until: 80.011841, fault: { Peer: { CutFromEtcd: 1 } } }
  - { at: 54.444636, fault: { BrokenBatch: 2 }, on: [agg-b-1] }
  - { at: 69.313304, until: 73.721688, fault: { OutOfReach: { refuses: true } }, on: [agg-b-1] }
  - { at: 70.728517, fault: { SampleEvery: 1 } }
  - { at: 76.443009, until: 77.685488, fault: { Peer: { CutFromEtcd: 3 } } }
  - { at: 80.476911, until: 81.483889, fault: Dead, on: [agg-b-1] }
  - { at: 89.491831, fault: { Meddling: 700 }, on: [top] }
  - { at: 90.934074, until: 93.521527, fault: { Peer: { CutFromEtcd: 3 } } }
  - { at: 92.852058, until: 101.146102, fault: { Peer: { Pause: 1 } } }
  - { at: 97.12958, until: 103.182107, fault: Dead, on: [agg-b-2] }
healed: 110.278528
afterwards:
  - { after: 0.0, fault: Dead, on: agg-a-1 }
  - { after: 0.33628, fault: WithoutPower, on: agg-b-2 }
