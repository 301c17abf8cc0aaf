judge: timeline
cluster: { Fixture: basic-current }
bystanders:
  - { SlowPlugin: { interval_s: 60, has_updater: true } }
  - { NodesAreOff: { are_managed: false } }
  - BrokenTree
version: V44
variant: Sets
latencies: 86436773
three_instances: true
max_handovers: 2
faults:
  - { at: 0.445606, until: 28.492475, fault: { Peer: { Pause: 3 } } }
  - { at: 10.706787, until: 13.051662, fault: { Peer: { CutFromEtcd: 1 } } }
  - { at: 68.829341, until: 70.692684, fault: { Peer: { Blind: 1 } } }
  - { at: 83.874315, until: 100.098855, fault: { Peer: { Stop: { instance: 1, resigns: true } } } }
healed: 95.0
