# The hang leaves 4 s to fetch the sample again. If the next probe and the connection each take their full second, the
# first fetch comes 0.1 s after the sampler has replaced it.
# breaks: LostBeyondTable
judge: timeline
cluster:
  Shape:
    nodes: 6
    aggregators: 2
    tops: 1
    levels: 2
    is_auto: false
    interval_us: 5000000
    reconnect_s: 1
    advertises: false
version: V45
variant: Peers
latencies: 25
faults:
  - { at: 31.0, until: 71.0, fault: Hanging, on: [agg-1] }
healed: 90.0
