judge: timeline
cluster: { Fixture: two-groups-current }
version: V44
variant: Aliased
latencies: 86509136
three_instances: true
faults:
  - { at: 21.933579, until: 50.038088, fault: { Peer: EtcdDown } }
  - { at: 42.977236, until: 49.234936, fault: Hanging, on: [agg-b-2] }
  - { at: 49.87809, until: 84.490105, fault: Dead, on: [top] }
  - { at: 66.399907, fault: Toggled, on: [alpha-4] }
  - { at: 67.901986, until: 70.037458, fault: { Peer: { Stop: { instance: 3, resigns: false } } } }
  - { at: 72.481622, fault: { Meddling: 651 }, on: [agg-b-2] }
healed: 110.354588
