judge: timeline
cluster: { Fixture: two-groups-current }
stretch: 10
version: Main
variant: Sets
latencies: 43063323
slow: { agg-a-2: 1.134037 }
faults: []
healed: 95.0
