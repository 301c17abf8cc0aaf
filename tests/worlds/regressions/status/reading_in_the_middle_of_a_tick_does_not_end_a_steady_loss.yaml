judge: steady_loss
version: Main
variant: Advertise
latencies: 84564443
interval_s: 10
strain: TightOffset
jobs:
  - { on: node-1, from: 100, to: 105, tasks: 4 }
  - { on: node-5, from: 98, to: 219, tasks: 1 }
