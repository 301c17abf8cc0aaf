judge: steady_loss
version: V45
variant: Aliased
latencies: 53018143
interval_s: 10
strain: { SlowStore: 149 }
jobs:
  - { on: node-1, from: 21, to: 78, tasks: 4 }
  - { on: node-2, from: 59, to: 236, tasks: 3 }
  - { on: node-3, from: 67, to: 261, tasks: 2 }
  - { on: node-6, from: 75, to: 119, tasks: 4 }
