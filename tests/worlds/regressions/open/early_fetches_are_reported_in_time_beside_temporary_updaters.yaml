# The store runs temporary updaters at 151 s. `missed_fetches` discards the readings that they disturb, so the alarm
# comes 5 s after its deadline.
# breaks: MissedAlarm
judge: steady_loss
version: V45
variant: Sets
latencies: 14
interval_s: 10
strain: TightOffset
jobs:
  - { on: node-1, from: 1, to: 133, tasks: 1 }
  - { on: node-2, from: 82, to: 108, tasks: 2 }
  - { on: node-4, from: 28, to: 146, tasks: 4 }
  - { on: node-5, from: 91, to: 317, tasks: 2 }
  - { on: node-6, from: 9, to: 31, tasks: 1 }
  - { on: node-6, from: 36, to: 98, tasks: 2 }
