judge: standbys
cluster: { Fixture: three-levels-current }
version: Main
variant: Aliased
latencies: 26178399
standby: true
faults:
  - { at: 37.832344, until: 71.332271, fault: Hanging, on: [l1-agg-1] }
  - { at: 51.09812, until: 53.153516, fault: MaestroDown }
healed: 110.0
