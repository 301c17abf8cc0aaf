judge: timeline
cluster: WithTwoTops
version: Main
variant: Peers
latencies: 36198602
faults:
  - { at: 20.22756, until: 21.22756, fault: Dead, on: [agg-1] }
  - { at: 23.678144, until: 24.678144, fault: Dead, on: [agg-2] }
  - { at: 28.559581, until: 29.559581, fault: Dead, on: [agg-3] }
  - { at: 29.788553, until: 30.788553, fault: Dead, on: [node-1] }
  - { at: 31.041045, until: 32.041045, fault: Dead, on: [node-2] }
  - { at: 33.610694, until: 34.610694, fault: Dead, on: [node-3] }
  - { at: 38.38488, until: 39.38488, fault: Dead, on: [node-4] }
  - { at: 39.401745, until: 40.401745, fault: Dead, on: [node-5] }
  - { at: 41.489775, until: 42.489775, fault: Dead, on: [node-6] }
  - { at: 45.982154, until: 46.982154, fault: Dead, on: [roof] }
  - { at: 51.055731, until: 52.055731, fault: Dead, on: [top] }
  - { at: 92.851215, until: 93.851215, fault: Dead, on: [agg-1] }
  - { at: 95.451685, until: 96.451685, fault: Dead, on: [agg-2] }
  - { at: 98.259989, until: 99.259989, fault: Dead, on: [agg-3] }
  - { at: 103.345508, until: 104.345508, fault: Dead, on: [node-1] }
  - { at: 108.410516, until: 109.410516, fault: Dead, on: [node-2] }
  - { at: 112.17604, until: 113.17604, fault: Dead, on: [node-3] }
  - { at: 116.8066, until: 117.8066, fault: Dead, on: [node-4] }
  - { at: 120.762402, until: 121.762402, fault: Dead, on: [node-5] }
  - { at: 126.529957, until: 127.529957, fault: Dead, on: [node-6] }
  - { at: 127.97819, until: 128.97819, fault: Dead, on: [roof] }
  - { at: 133.577465, until: 134.577465, fault: Dead, on: [top] }
  - { at: 155.295708, until: 175.295708, fault: Drained, on: [agg-2, roof] }
  - { at: 186.11834, until: 187.11834, fault: Dead, on: [agg-1] }
  - { at: 188.374943, until: 189.374943, fault: Dead, on: [agg-2] }
  - { at: 193.330522, until: 194.330522, fault: Dead, on: [agg-3] }
  - { at: 210.102726, until: 211.102726, fault: Dead, on: [agg-1] }
  - { at: 213.854502, until: 214.854502, fault: Dead, on: [agg-2] }
  - { at: 218.635924, until: 219.635924, fault: Dead, on: [agg-3] }
  - { at: 222.422915, until: 223.422915, fault: Dead, on: [node-1] }
  - { at: 224.610991, until: 225.610991, fault: Dead, on: [node-2] }
  - { at: 226.070545, until: 227.070545, fault: Dead, on: [node-3] }
  - { at: 230.691363, until: 231.691363, fault: Dead, on: [node-4] }
  - { at: 236.073284, until: 237.073284, fault: Dead, on: [node-5] }
  - { at: 241.301924, until: 242.301924, fault: Dead, on: [node-6] }
  - { at: 243.841015, until: 244.841015, fault: Dead, on: [roof] }
  - { at: 245.069026, until: 246.069026, fault: Dead, on: [top] }
  - { at: 278.127602, until: 298.127602, fault: Drained, on: [agg-2, roof] }
  - { at: 307.633848, until: 308.633848, fault: Dead, on: [agg-1] }
  - { at: 312.171753, until: 313.171753, fault: Dead, on: [agg-2] }
  - { at: 313.22122, until: 314.22122, fault: Dead, on: [agg-3] }
  - { at: 332.010148, until: 333.010148, fault: Dead, on: [agg-1] }
  - { at: 337.690037, until: 338.690037, fault: Dead, on: [agg-2] }
  - { at: 342.969596, until: 343.969596, fault: Dead, on: [agg-3] }
healed: 357.362284
