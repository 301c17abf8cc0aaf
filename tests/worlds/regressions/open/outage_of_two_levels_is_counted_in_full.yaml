# agg-3 has no metric sets when the store fails, because its nodes are off. `takeover::should_deliver` therefore leaves
# it out of the store's failover. agg-3 then takes node-1 over, whose lost samples are never counted.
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
