# Few values of `latencies` show this defect, such as 70552978, and none from 0 to 19:
# A sampler restarts between two reports of its aggregator, so `DeletionGuard` does not count the deleted
# sets. The next move uses up the references of a connection, and the development branch deadlocks.
judge: timeline
cluster: WithTwoTops
version: Main
variant: Aliased
latencies: 88755660
faults:
  - { at: 20.97465, until: 40.97465, fault: Drained, on: [agg-1, roof] }
  - { at: 66.519854, until: 86.519854, fault: Drained, on: [agg-2, top] }
  - { at: 104.945966, until: 124.945966, fault: Drained, on: [agg-2, top] }
  - { at: 138.797612, until: 139.797612, fault: Dead, on: [agg-1] }
  - { at: 140.037294, until: 141.037294, fault: Dead, on: [agg-2] }
  - { at: 145.110714, until: 146.110714, fault: Dead, on: [agg-3] }
  - { at: 188.316669, until: 189.316669, fault: Dead, on: [node-1, node-2, node-3, node-4, node-5, node-6] }
  - { at: 201.629279, until: 221.629279, fault: Drained, on: [agg-2, roof] }
  - { at: 256.081235, until: 257.081235, fault: Dead, on: [agg-1] }
  - { at: 261.085439, until: 262.085439, fault: Dead, on: [agg-2] }
  - { at: 263.073437, until: 264.073437, fault: Dead, on: [agg-3] }
  - { at: 265.405659, until: 266.405659, fault: Dead, on: [node-1] }
  - { at: 267.434627, until: 268.434627, fault: Dead, on: [node-2] }
  - { at: 271.59942, until: 272.59942, fault: Dead, on: [node-3] }
  - { at: 274.868185, until: 275.868185, fault: Dead, on: [node-4] }
  - { at: 276.93743, until: 277.93743, fault: Dead, on: [node-5] }
  - { at: 278.890833, until: 279.890833, fault: Dead, on: [node-6] }
  - { at: 284.562776, until: 285.562776, fault: Dead, on: [roof] }
  - { at: 288.220136, until: 289.220136, fault: Dead, on: [top] }
  - { at: 321.01172, until: 341.01172, fault: Drained, on: [agg-1, top] }
healed: 379.803433
