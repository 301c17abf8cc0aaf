# Every poll of the overloaded store finds a fetch of an idle set in progress, and the first survey after a reconnection
# has no history of the other sets. They are being stored, so no node moves.
judge: steady_loss
version: V45
variant: Sets
latencies: 71197138
interval_s: 2
strain: { SlowStore: 167 }
jobs:
  - { on: node-1, from: 8, to: 53, tasks: 4 }
  - { on: node-1, from: 59, to: 60, tasks: 2 }
  - { on: node-1, from: 77, to: 85, tasks: 2 }
  - { on: node-1, from: 115, to: 126, tasks: 3 }
  - { on: node-2, from: 17, to: 40, tasks: 3 }
  - { on: node-2, from: 76, to: 105, tasks: 3 }
  - { on: node-2, from: 116, to: 151, tasks: 3 }
  - { on: node-3, from: 12, to: 31, tasks: 1 }
  - { on: node-3, from: 35, to: 70, tasks: 1 }
  - { on: node-3, from: 82, to: 96, tasks: 4 }
  - { on: node-3, from: 107, to: 123, tasks: 4 }
  - { on: node-4, from: 9, to: 39, tasks: 2 }
  - { on: node-4, from: 43, to: 44, tasks: 2 }
  - { on: node-4, from: 52, to: 65, tasks: 4 }
  - { on: node-4, from: 95, to: 98, tasks: 2 }
  - { on: node-4, from: 111, to: 112, tasks: 3 }
  - { on: node-4, from: 114, to: 129, tasks: 2 }
  - { on: node-5, from: 33, to: 36, tasks: 2 }
  - { on: node-5, from: 42, to: 57, tasks: 3 }
  - { on: node-5, from: 66, to: 74, tasks: 4 }
  - { on: node-5, from: 95, to: 109, tasks: 4 }
  - { on: node-6, from: 21, to: 23, tasks: 3 }
  - { on: node-6, from: 25, to: 26, tasks: 4 }
  - { on: node-6, from: 32, to: 35, tasks: 3 }
  - { on: node-6, from: 54, to: 62, tasks: 2 }
  - { on: node-6, from: 69, to: 70, tasks: 3 }
  - { on: node-6, from: 71, to: 104, tasks: 4 }
