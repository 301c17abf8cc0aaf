# The outage of the rack outlasts the search, which returns the producers to their origin. That member can no longer
# deliver them, and no move is left. The rack has no rows beside two healthy members: for an hour, or permanently
# without `maestro_comm`.
# breaks: RowsStayMissing
# pairs: agg-data+rack-link.during/peers agg-data+rack-link.during/sets agg-data+rack-link.during/unmanaged
# pairs: agg-data+rack-off.during/unmanaged agg-refusing+rack-link/peers agg-refusing+rack-link/sets
# pairs: agg-to-nodes+rack-link.during/peers agg-to-nodes+rack-link.during/sets agg-to-nodes+rack-link.during/unmanaged
# pairs: agg-to-nodes+rack-link.together/peers agg-to-nodes+rack-link.together/sets
# pairs: agg-to-nodes+rack-link.together/unmanaged agg-to-nodes+rack-off.during/unmanaged
# pairs: agg-to-nodes+rack-off.together/unmanaged no-route-to-own-nodes+rack-link.during/peers
# pairs: no-route-to-own-nodes+rack-link.during/sets no-route-to-own-nodes+rack-link.during/unmanaged
# pairs: no-route-to-own-nodes+rack-link.together/peers no-route-to-own-nodes+rack-link.together/sets
# pairs: no-route-to-own-nodes+rack-link.together/unmanaged no-route-to-own-nodes+rack-off.during/unmanaged
# pairs: no-route-to-own-nodes+rack-off.together/unmanaged no-route-to-stores+rack-link.during/peers
# pairs: no-route-to-stores+rack-link.during/sets only-route+rack-link.during/sets only-route+rack-link.together/sets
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
latencies: 3004
faults:
  - { at: 64.004538, fault: { DataCut: Both }, on: [agg-1, node-1, node-2, node-3, node-4, node-5, node-6] }
  - { at: 64.004538, until: 144.004538, fault: WithoutDataNetwork, on: [node-1, node-2] }
healed: 624.004538
