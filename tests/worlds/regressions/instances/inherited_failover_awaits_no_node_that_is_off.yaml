judge: timeline
cluster: { Fixture: two-groups-current }
bystanders:
  - { NodesAreOff: { are_managed: false } }
version: V44
variant: Advertise
latencies: 82208963
three_instances: true
faults:
  - { at: 41.938856, until: 60.894032, fault: { Peer: EtcdDown } }
  - { at: 42.9417, until: 45.606667, fault: { Peer: { Stop: { instance: 2, resigns: false } } } }
  - { at: 62.998062, until: 70.431953, fault: { OutOfReach: { refuses: false } }, on: [agg-a-1] }
  - { at: 75.241237, until: 76.139246, fault: Dead, on: [agg-a-1] }
  - { at: 78.329486, until: 99.008004, fault: { Peer: { Pause: 1 } } }
healed: 95.0
