judge: timeline
cluster:
  Shape:
    nodes: 6
    aggregators: 3
    tops: 2
    levels: 2
    is_auto: false
    interval_us: 20000000
    reconnect_s: 1
    advertises: false
version: Main
variant: Peers
latencies: 70913919
costs:
  top-1:
    lookup_us: 137324
    fetch_us: 205148
    store_us: 203099
    deletion_us: 34451
    listing_us: 55541
    entry_us: 0
    match_ns: 0
faults: []
healed: 289.989023
