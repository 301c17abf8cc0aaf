# The failed search returns agg-2 to top-1, whose first attempt to connect still hangs. No store then runs the producer,
# which must not pass for a working path.
judge: pair
cluster:
  Shape: { nodes: 6, aggregators: 3, tops: 2, levels: 2, is_auto: false, interval_us: 5000000, reconnect_s: 1, advertises: false }
version: V45
variant: Peers
latencies: 1
faults:
  - { at: 83.0, fault: { DataCut: Both }, on: [agg-2, top-1, top-2] }
  - { at: 63.0, fault: Dead, on: [agg-1] }
  - { at: 68.0, until: 143.0, fault: Dead, on: [agg-3] }
healed: 583.0
