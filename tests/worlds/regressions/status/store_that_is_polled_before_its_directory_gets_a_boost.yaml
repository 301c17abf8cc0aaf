judge: truth
version: V45
variant: Advertise
latencies: 168
three_instances: false
background: AggregatorIsDrained
bystanders: []
change: { Outage: "agg-1,top" }
from_start: false
interval_s: 60
keeps_maestro: false
remedy: RestartNodes
jobs:
  - { on: node-1, from: 330, to: 455, tasks: 2 }
  - { on: node-1, from: 473, to: 665, tasks: 2 }
  - { on: node-1, from: 811, to: 1482, tasks: 3 }
  - { on: node-2, from: 752, to: 1143, tasks: 2 }
  - { on: node-3, from: 53, to: 1913, tasks: 1 }
  - { on: node-4, from: 53, to: 593, tasks: 1 }
  - { on: node-5, from: 814, to: 1049, tasks: 3 }
  - { on: node-6, from: 977, to: 1295, tasks: 3 }
