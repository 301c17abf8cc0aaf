# The bypass comes late, as in bypass_follows_soon_after_a_common_outage.yaml, so `PRECEDENCE` has expired on both
# levels. They move at the same time, and the first level's old owners still deliver through the new store. With a few
# latencies, such as 23551945, they also stay blamed for both stores.
# breaks: RowsStayDoubled RowsStayMissing
# pairs: store-data+fabric.during/sets store-data+fabric.during/undescribed store-data+fabric.during/unmanaged
# pairs: store-data+store-link.together/unmanaged
judge: pair
cluster:
  Shape:
    nodes: 6
    aggregators: 3
    tops: 2
    levels: 2
    is_auto: false
    interval_us: 5000000
    reconnect_s: 1
    advertises: false
version: V45
variant: Peers
samplers: Unmanaged
latencies: 2999
faults:
  - { at: 64.430131, fault: WithoutDataNetwork, on: [top-1] }
  - { at: 64.430131, until: 144.430131, fault: WithoutDataNetwork, on: [top-2] }
healed: 624.430131
