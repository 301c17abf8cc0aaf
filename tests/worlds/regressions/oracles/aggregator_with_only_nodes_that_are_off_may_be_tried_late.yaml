judge: timeline
cluster: { StaggeredFixture: three-levels-current }
bystanders:
  - { NodesAreOff: { are_managed: false } }
version: Main
variant: Advertise
latencies: 36265071
three_instances: true
faults:
  - { at: 83.527721, until: 121.49965, fault: { Peer: { Stop: { instance: 2, resigns: false } } } }
  - { at: 83.527721, until: 121.49965, fault: WithoutPower, on: [sampler-1] }
  - { at: 101.910814, until: 141.818465, fault: Hanging, on: [l2-agg-1] }
healed: 125.0
