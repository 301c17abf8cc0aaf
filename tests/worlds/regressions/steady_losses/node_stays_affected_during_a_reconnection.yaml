# A reconnection drops the copies of node-1 from an overloaded store. The node still counts as affected.
judge: steady_loss
version: V45
variant: Sets
latencies: 85327564
interval_s: 2
strain: { SlowStore: 158 }
jobs:
  - { on: node-1, from: 19, to: 30, tasks: 1 }
  - { on: node-1, from: 45, to: 58, tasks: 4 }
  - { on: node-1, from: 70, to: 92, tasks: 1 }
  - { on: node-2, from: 25, to: 29, tasks: 1 }
  - { on: node-2, from: 50, to: 56, tasks: 3 }
  - { on: node-2, from: 62, to: 73, tasks: 2 }
  - { on: node-2, from: 91, to: 121, tasks: 4 }
  - { on: node-3, from: 6, to: 22, tasks: 2 }
  - { on: node-3, from: 40, to: 52, tasks: 1 }
  - { on: node-3, from: 65, to: 95, tasks: 2 }
  - { on: node-3, from: 119, to: 126, tasks: 2 }
  - { on: node-4, from: 12, to: 17, tasks: 4 }
  - { on: node-4, from: 21, to: 37, tasks: 3 }
  - { on: node-4, from: 69, to: 81, tasks: 3 }
  - { on: node-4, from: 89, to: 96, tasks: 1 }
  - { on: node-4, from: 119, to: 125, tasks: 3 }
  - { on: node-5, from: 12, to: 22, tasks: 1 }
  - { on: node-5, from: 47, to: 53, tasks: 2 }
  - { on: node-5, from: 67, to: 88, tasks: 2 }
  - { on: node-5, from: 110, to: 116, tasks: 2 }
  - { on: node-6, from: 4, to: 22, tasks: 4 }
  - { on: node-6, from: 24, to: 28, tasks: 4 }
  - { on: node-6, from: 50, to: 99, tasks: 1 }
  - { on: node-6, from: 110, to: 122, tasks: 1 }
