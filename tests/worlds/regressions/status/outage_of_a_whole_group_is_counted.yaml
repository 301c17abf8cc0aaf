judge: truth
version: Main
variant: Peers
latencies: 1423
three_instances: false
background: null
change: { Outage: "agg-1,agg-2,agg-3" }
from_start: false
jobs:
  - { on: node-6, from: 3, to: 8, tasks: 1 }
  - { on: node-4, from: 5, to: 27, tasks: 2 }
  - { on: node-5, from: 16, to: 300, tasks: 1 }
  - { on: node-1, from: 18, to: 29, tasks: 4 }
  - { on: node-3, from: 26, to: 300, tasks: 2 }
  - { on: node-2, from: 27, to: 34, tasks: 3 }
  - { on: node-1, from: 30, to: 35, tasks: 4 }
  - { on: node-4, from: 33, to: 34, tasks: 1 }
