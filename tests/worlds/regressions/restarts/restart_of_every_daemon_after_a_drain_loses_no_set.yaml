judge: timeline
cluster: WithTwoTops
version: Main
variant: Sets
latencies: 29005656
faults:
  - { at: 20.684831, until: 40.684831, fault: Drained, on: [agg-2, roof] }
  - { at: 63.917861, until: 64.917861, fault: Dead, on: [agg-1] }
  - { at: 69.661346, until: 70.661346, fault: Dead, on: [agg-2] }
  - { at: 74.539536, until: 75.539536, fault: Dead, on: [agg-3] }
  - { at: 76.12323, until: 77.12323, fault: Dead, on: [node-1] }
  - { at: 81.720674, until: 82.720674, fault: Dead, on: [node-2] }
  - { at: 86.077699, until: 87.077699, fault: Dead, on: [node-3] }
  - { at: 89.570115, until: 90.570115, fault: Dead, on: [node-4] }
  - { at: 94.66845, until: 95.66845, fault: Dead, on: [node-5] }
  - { at: 99.65977, until: 100.65977, fault: Dead, on: [node-6] }
  - { at: 102.503337, until: 103.503337, fault: Dead, on: [roof] }
  - { at: 108.405712, until: 109.405712, fault: Dead, on: [top] }
  - { at: 149.281559, until: 150.281559, fault: Dead, on: [agg-1] }
  - { at: 153.903581, until: 154.903581, fault: Dead, on: [agg-2] }
  - { at: 156.979391, until: 157.979391, fault: Dead, on: [agg-3] }
  - { at: 183.018415, until: 184.018415, fault: Dead, on: [roof, top] }
  - { at: 202.169194, until: 203.169194, fault: Dead, on: [agg-1] }
  - { at: 205.642764, until: 206.642764, fault: Dead, on: [agg-2] }
  - { at: 206.658833, until: 207.658833, fault: Dead, on: [agg-3] }
  - { at: 210.650919, until: 211.650919, fault: Dead, on: [node-1] }
  - { at: 215.068709, until: 216.068709, fault: Dead, on: [node-2] }
  - { at: 218.927873, until: 219.927873, fault: Dead, on: [node-3] }
  - { at: 222.749158, until: 223.749158, fault: Dead, on: [node-4] }
  - { at: 226.539855, until: 227.539855, fault: Dead, on: [node-5] }
  - { at: 232.436384, until: 233.436384, fault: Dead, on: [node-6] }
  - { at: 237.371489, until: 238.371489, fault: Dead, on: [roof] }
  - { at: 238.882895, until: 239.882895, fault: Dead, on: [top] }
  - { at: 259.029881, until: 260.029881, fault: Dead, on: [roof, top] }
  - { at: 285.424422, until: 305.424422, fault: Drained, on: [agg-2, top] }
  - { at: 327.188107, until: 347.188107, fault: Drained, on: [agg-2, top] }
healed: 376.069474
