judge: timeline
cluster: WithTwoTops
version: Main
variant: Advertise
latencies: 25
faults:
  - { at: 29.424502, until: 30.424502, fault: Dead, on: [node-1] }
  - { at: 30.829577, until: 31.829577, fault: Dead, on: [node-2] }
  - { at: 76.734123, until: 77.734123, fault: Dead, on: [agg-2] }
  - { at: 81.52629, until: 82.52629, fault: Dead, on: [agg-3] }
  - { at: 85.607128, fault: Dead, on: [node-1] }
healed: 115.607128
