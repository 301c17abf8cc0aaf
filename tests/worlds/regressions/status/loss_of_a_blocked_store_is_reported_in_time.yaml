judge: steady_loss
version: Main
variant: Sets
latencies: 33843820
interval_s: 20
strain: { SlowStore: 172 }
jobs:
  - { on: node-1, from: 123, to: 236, tasks: 4 }
  - { on: node-6, from: 13, to: 298, tasks: 3 }
