judge: timeline
cluster: { Fixture: two-groups-current }
version: V44
variant: Peers
latencies: 54400982
three_instances: true
slow: { top: 1.427747 }
faults: []
healed: 95.0
afterwards:
  - { after: 0.242234, fault: Hanging, on: agg-a-2 }
  - { after: 0.180898, fault: WithoutPower, on: agg-b-1 }
