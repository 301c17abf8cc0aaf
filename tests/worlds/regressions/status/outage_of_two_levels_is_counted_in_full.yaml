judge: truth
version: V44
variant: Sets
latencies: 94990277
three_instances: false
background: NodesAreOff
change: { Outage: "agg-1,top" }
from_start: false
interval_s: 10
keeps_maestro: false
remedy: RestartStore
jobs: []
