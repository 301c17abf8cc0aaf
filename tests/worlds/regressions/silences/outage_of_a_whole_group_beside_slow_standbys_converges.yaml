judge: timeline
cluster: { Fixture: two-groups-current }
version: V45
variant: Peers
latencies: 42457474
three_instances: true
standby: true
slow: { alpha-3: 1.381052, beta-1: 0.48214, beta-3: 0.496948 }
faults:
  - { at: 16.191317, until: 31.492643, fault: Hanging, on: [alpha-4] }
  - { at: 25.707626, until: 25.743594, fault: { Peer: { Stop: { instance: 1, resigns: false } } } }
  - { at: 38.494309, until: 68.870863, fault: { OutOfReach: { refuses: false } }, on: [agg-b-2] }
  - { at: 40.72982, until: 67.030486, fault: Dead, on: [agg-b-1] }
healed: 110.0
