judge: truth
version: V45
variant: Peers
latencies: 2896014
three_instances: false
background: NodesAreOff
change: { PluginFails: meminfo }
from_start: false
interval_s: 10
keeps_maestro: false
remedy: RestartNodes
jobs: []
