judge: steady_loss
version: Main
variant: Sets
latencies: 86773462
interval_s: 2
strain: { SlowStore: 156 }
jobs:
  - { on: node-1, from: 20, to: 32, tasks: 1 }
  - { on: node-4, from: 50, to: 51, tasks: 4 }
