# The new leader guesses the sets of the shares while it reaches no aggregator.
judge: timeline
cluster: { Fixture: basic-current }
stretch: 10
bystanders:
  - { SlowPlugin: { interval_s: 300, has_updater: false } }
version: V45
variant: Sets
latencies: 46808593
three_instances: true
faults:
  - { at: 5.282922, until: 24.145485, fault: { Peer: { Stop: { instance: 1, resigns: false } } } }
  - { at: 24.759043, until: 46.951156, fault: { Peer: { Blind: 3 } } }
  - { at: 26.91067, until: 29.315836, fault: { Peer: { CutFromEtcd: 2 } } }
healed: 95.0
