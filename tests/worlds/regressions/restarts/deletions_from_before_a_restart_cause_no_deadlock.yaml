judge: timeline
cluster: WithTwoTops
version: Main
variant: Sets
latencies: 3338090
faults:
  - { at: 20.911024, until: 21.911024, fault: Dead, on: [node-1, node-2, node-3, node-4, node-5, node-6] }
  - { at: 54.16428, until: 55.16428, fault: Dead, on: [agg-1] }
  - { at: 55.975827, until: 56.975827, fault: Dead, on: [agg-2] }
  - { at: 61.632527, until: 62.632527, fault: Dead, on: [agg-3] }
  - { at: 67.189692, until: 68.189692, fault: Dead, on: [node-1] }
  - { at: 72.766102, until: 73.766102, fault: Dead, on: [node-2] }
  - { at: 75.239691, until: 76.239691, fault: Dead, on: [node-3] }
  - { at: 80.918291, until: 81.918291, fault: Dead, on: [node-4] }
  - { at: 84.603856, until: 85.603856, fault: Dead, on: [node-5] }
  - { at: 89.632774, until: 90.632774, fault: Dead, on: [node-6] }
  - { at: 94.861344, until: 95.861344, fault: Dead, on: [roof] }
  - { at: 98.222412, until: 99.222412, fault: Dead, on: [top] }
  - { at: 138.08288, until: 139.08288, fault: Dead, on: [roof] }
  - { at: 141.666933, until: 142.666933, fault: Dead, on: [top] }
  - { at: 160.293455, until: 180.293455, fault: Drained, on: [agg-1, top] }
  - at: 216.093415
    until: 217.093415
    fault: Dead
    on: [agg-1, agg-2, agg-3, node-1, node-2, node-3, node-4, node-5, node-6, roof, top]
  - { at: 256.55074, until: 257.55074, fault: Dead, on: [roof] }
  - { at: 259.153891, until: 260.153891, fault: Dead, on: [top] }
  - { at: 289.813962, until: 290.813962, fault: Dead, on: [agg-1] }
  - { at: 292.379836, until: 293.379836, fault: Dead, on: [agg-2] }
  - { at: 298.219347, until: 299.219347, fault: Dead, on: [agg-3] }
  - { at: 301.260768, until: 302.260768, fault: Dead, on: [node-1] }
  - { at: 305.378431, until: 306.378431, fault: Dead, on: [node-2] }
  - { at: 310.758856, until: 311.758856, fault: Dead, on: [node-3] }
  - { at: 316.245667, until: 317.245667, fault: Dead, on: [node-4] }
  - { at: 317.357393, until: 318.357393, fault: Dead, on: [node-5] }
  - { at: 321.9288, until: 322.9288, fault: Dead, on: [node-6] }
  - { at: 323.070093, until: 324.070093, fault: Dead, on: [roof] }
  - { at: 326.905594, until: 327.905594, fault: Dead, on: [top] }
  - { at: 350.967135, until: 370.967135, fault: Drained, on: [agg-1, roof] }
healed: 392.100263
