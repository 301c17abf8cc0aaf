# The store's connection to maestro breaks in the batch that adds its boosts, and they are deleted. The sets of the
# restarted agg-b-2 then wait for two regular ticks, so FAILOVER_COMPLETE comes after the cluster seemed to be at rest.
# breaks: NoRest
judge: timeline
cluster: { Fixture: two-groups-current }
stretch: 20
version: V44
variant: Peers
latencies: 21566477
three_instances: true
max_handovers: 2
slow: { alpha-3: 0.455022, alpha-4: 1.022893, beta-5: 0.550857 }
faults:
  - { at: 14.228532, until: 22.153311, fault: { Peer: { Pause: 1 } } }
  - { at: 17.295878, until: 39.41474, fault: Dead, on: [beta-3] }
  - { at: 18.533807, until: 50.602057, fault: Dead, on: [agg-a-2] }
  - { at: 27.510858, until: 28.234771, fault: Dead, on: [agg-a-2] }
  - { at: 30.946375, until: 33.438931, fault: { OutOfReach: { refuses: false } }, on: [agg-b-1] }
  - { at: 35.357392, until: 35.826937, fault: { Peer: { Stop: { instance: 1, resigns: false } } } }
  - { at: 53.910698, fault: { BrokenBatch: 772 }, on: [top] }
  - { at: 74.641047, until: 100.083674, fault: { Peer: { CutFromEtcd: 1 } } }
  - { at: 75.799128, until: 94.019117, fault: { Peer: { Stop: { instance: 2, resigns: false } } } }
  - { at: 76.478856, until: 84.159934, fault: { Peer: { Blind: 3 } } }
  - { at: 76.888983, until: 79.188919, fault: { Peer: { CutFromEtcd: 3 } } }
  - { at: 88.746363, until: 88.967262, fault: Dead, on: [agg-b-2] }
healed: 95.0
afterwards:
  - { after: 60.844446, fault: WithoutNetwork, on: agg-a-2 }
  - { after: 60.159001, fault: WithoutPower, on: agg-b-2 }
