# With `latencies: 77370929`, the stop of the old producers overtakes the disconnection, and three samples are lost.
# open/return_upstream_of_a_connecting_4_4_loses_nothing.yaml has that defect.
judge: timeline
cluster: { Fixture: three-levels-current }
version: V44
variant: Sets
latencies: 1
faults:
  - { at: 0.404038, until: 27.173439, fault: Hanging, on: [l2-agg-1] }
healed: 95.249332
