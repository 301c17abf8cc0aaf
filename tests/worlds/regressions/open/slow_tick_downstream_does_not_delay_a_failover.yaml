# The slow store finishes fetching a sample from before the hang only after it. `evidence` takes that for a proof of
# life, so the failover waits until the next tick, at 360 s.
# breaks: LateFailover
judge: timeline
cluster:
  Shape:
    nodes: 6
    aggregators: 3
    tops: 2
    levels: 2
    is_auto: false
    interval_us: 60000000
    reconnect_s: 1
    advertises: false
version: V45
variant: Peers
latencies: 87280078
costs:
  top-1:
    lookup_us: 530409
    fetch_us: 701739
    store_us: 2195474
    deletion_us: 7267
    listing_us: 50397
    entry_us: 0
    match_ns: 0
faults:
  - { at: 297.855102, until: 604.461458, fault: Hanging, on: [agg-1] }
healed: 784.461458
