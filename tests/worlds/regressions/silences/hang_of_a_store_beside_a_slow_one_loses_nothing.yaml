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
version: V44
variant: Sets
latencies: 22139066
costs:
  top-2:
    lookup_us: 769220
    fetch_us: 672254
    store_us: 46506
    deletion_us: 614118
    listing_us: 70856
    entry_us: 0
    match_ns: 0
faults:
  - { at: 282.20079, until: 639.74789, fault: Hanging, on: [top-1] }
healed: 819.74789
