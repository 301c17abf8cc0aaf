judge: truth
version: V44
variant: Advertise
latencies: 73498544
three_instances: true
background: AggregatorIsDrained
change: { Outage: agg-2 }
from_start: false
jobs:
  - { on: node-6, from: 3, to: 19, tasks: 1 }
  - { on: node-3, from: 16, to: 21, tasks: 1 }
  - { on: node-2, from: 17, to: 22, tasks: 2 }
  - { on: node-5, from: 20, to: 23, tasks: 3 }
  - { on: node-6, from: 21, to: 32, tasks: 2 }
  - { on: node-3, from: 22, to: 300, tasks: 3 }
  - { on: node-4, from: 28, to: 31, tasks: 2 }
  - { on: node-5, from: 32, to: 300, tasks: 1 }
  - { on: node-1, from: 35, to: 300, tasks: 4 }
