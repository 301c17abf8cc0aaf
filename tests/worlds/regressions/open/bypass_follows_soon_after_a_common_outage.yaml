# The attempts to connect that began during the outage succeed only a minute after it, because of TCP's backoff. The
# other members must then deliver for `RECOVERY_SPREAD` before they count as witnesses. Rows resume 110 s after the
# outage.
# breaks: RowsStayMissing
# pairs: agg-data+fabric.during/advertise agg-data+fabric.during/aliased agg-data+fabric.during/peers
# pairs: agg-data+fabric.during/sets agg-data+fabric.during/undescribed agg-data+fabric.during/unmanaged
# pairs: agg-data+fabric.together/advertise agg-data+fabric.together/aliased agg-data+fabric.together/peers
# pairs: agg-data+fabric.together/sets agg-data+fabric.together/undescribed agg-data+fabric.together/unmanaged
# pairs: no-route-to-stores+fabric.together/peers no-route-to-stores+fabric.together/undescribed
# pairs: agg-to-nodes+fabric.during/advertise agg-to-nodes+fabric.during/aliased agg-to-nodes+fabric.during/peers
# pairs: agg-to-nodes+fabric.during/sets agg-to-nodes+fabric.during/undescribed agg-to-nodes+fabric.during/unmanaged
# pairs: agg-to-nodes+fabric.together/advertise agg-to-nodes+fabric.together/aliased agg-to-nodes+fabric.together/peers
# pairs: agg-to-nodes+fabric.together/sets agg-to-nodes+fabric.together/undescribed
# pairs: agg-to-nodes+fabric.together/unmanaged no-route-to-own-nodes+fabric.during/advertise
# pairs: no-route-to-own-nodes+fabric.during/aliased no-route-to-own-nodes+fabric.during/peers
# pairs: no-route-to-own-nodes+fabric.during/sets no-route-to-own-nodes+fabric.during/undescribed
# pairs: no-route-to-own-nodes+fabric.during/unmanaged no-route-to-own-nodes+fabric.together/advertise
# pairs: no-route-to-own-nodes+fabric.together/aliased no-route-to-own-nodes+fabric.together/peers
# pairs: no-route-to-own-nodes+fabric.together/sets no-route-to-own-nodes+fabric.together/undescribed
# pairs: no-route-to-own-nodes+fabric.together/unmanaged no-route-to-stores+fabric.during/advertise
# pairs: no-route-to-stores+fabric.during/aliased no-route-to-stores+fabric.during/peers
# pairs: no-route-to-stores+fabric.during/sets no-route-to-stores+fabric.during/undescribed
# pairs: no-route-to-stores+fabric.during/unmanaged no-route-to-stores+fabric.together/advertise
# pairs: no-route-to-stores+fabric.together/aliased no-route-to-stores+fabric.together/sets
# pairs: only-route+fabric.during/sets store-data+fabric.during/peers store-data+store-link.together/advertise
# pairs: store-data+store-link.together/aliased store-data+store-link.together/peers store-data+store-link.together/sets
# pairs: store-data+store-link.together/undescribed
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
latencies: 2328
faults:
  - { at: 62.136543, fault: WithoutDataNetwork, on: [agg-1] }
  - { at: 62.136543, until: 142.136543, fault: WithoutDataNetwork, on: [agg-2, agg-3, top-1, top-2] }
healed: 622.136543
