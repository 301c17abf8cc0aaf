judge: status
cluster: { Fixture: three-levels-current }
version: Main
variant: Peers
latencies: 40344913
faults:
  - { at: 32.872154, until: 37.872154, fault: Dead, on: [sampler-4] }
  - { at: 57.872154, fault: Dead, on: [sampler-2] }
  - { at: 90.872154, fault: Hanging, on: [l1-agg-1] }
  - { at: 106.872154, fault: Hanging, on: [sampler-4] }
  - { at: 122.872154, fault: Dead, on: [l1-agg-2] }
  - { at: 208.872154, fault: Dead, on: [l2-agg-2] }
healed: 220.872154
