judge: timeline
cluster: WithTwoTops
version: Main
variant: Peers
latencies: 54
faults:
  - { at: 20.312733, until: 21.312733, fault: Dead, on: [node-1] }
  - { at: 26.293845, until: 27.293845, fault: Dead, on: [node-2] }
  - { at: 27.822842, until: 28.822842, fault: Dead, on: [node-3] }
  - { at: 29.405599, until: 30.405599, fault: Dead, on: [node-4] }
  - { at: 30.915655, until: 31.915655, fault: Dead, on: [node-5] }
  - { at: 35.170657, until: 36.170657, fault: Dead, on: [node-6] }
  - { at: 63.448802, until: 64.448802, fault: Dead, on: [agg-1] }
  - { at: 64.856402, until: 65.856402, fault: Dead, on: [agg-2] }
  - { at: 69.297748, until: 70.297748, fault: Dead, on: [agg-3] }
  - { at: 98.978447, until: 99.978447, fault: Dead, on: [node-1, node-2, node-3, node-4, node-5, node-6] }
  - at: 136.500392
    until: 137.500392
    fault: Dead
    on: [agg-1, agg-2, agg-3, node-1, node-2, node-3, node-4, node-5, node-6, roof, top]
  - { at: 147.371175, until: 148.371175, fault: Dead, on: [roof] }
  - { at: 149.380947, until: 150.380947, fault: Dead, on: [top] }
  - { at: 164.600301, until: 184.600301, fault: Drained, on: [agg-1, top] }
  - { at: 210.199318, until: 230.199318, fault: Drained, on: [agg-1, top] }
  - { at: 250.900319, until: 251.900319, fault: Dead, on: [agg-1] }
  - { at: 254.676595, until: 255.676595, fault: Dead, on: [agg-2] }
  - { at: 257.183556, until: 258.183556, fault: Dead, on: [agg-3] }
  - { at: 260.792923, until: 261.792923, fault: Dead, on: [node-1] }
  - { at: 264.676779, until: 265.676779, fault: Dead, on: [node-2] }
  - { at: 268.579974, until: 269.579974, fault: Dead, on: [node-3] }
  - { at: 274.030172, until: 275.030172, fault: Dead, on: [node-4] }
  - { at: 277.523861, until: 278.523861, fault: Dead, on: [node-5] }
  - { at: 281.614782, until: 282.614782, fault: Dead, on: [node-6] }
  - { at: 283.77536, until: 284.77536, fault: Dead, on: [roof] }
  - { at: 287.186202, until: 288.186202, fault: Dead, on: [top] }
healed: 311.564678
