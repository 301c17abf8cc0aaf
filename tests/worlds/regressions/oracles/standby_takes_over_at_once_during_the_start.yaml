judge: standbys
cluster: { Fixture: three-levels-current }
version: V44
variant: Advertise
latencies: 27601697
standby: true
slow: { l1-agg-2: 0.900961 }
faults:
  - { at: 1.680862, until: 37.75201, fault: Dead, on: [l2-agg-1] }
healed: 95.0
