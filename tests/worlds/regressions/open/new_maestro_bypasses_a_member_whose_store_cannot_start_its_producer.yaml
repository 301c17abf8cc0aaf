# The store's earlier attempt to connect still hangs, and the restarted maestro begins no blockage without a started
# producer. The first level waits until that attempt has ended, after two minutes.
# With a few latencies, such as 78399187, the status is also OK for some seconds while the other store begins to connect.
# breaks: RowsStayMissing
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
  - { at: 135.0, until: 136.0, fault: MaestroDown }
healed: 583.0
