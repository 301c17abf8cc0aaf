# agg-2 has no metric sets during its outage, so the last level leaves it on the store that is cut off. Without a
# downstream connection, it gets no trial. It stays idle, and the status keeps naming nodes that it can reach.
# breaks: StatusStaysWrong
# pairs: store-data+agg-link.during/advertise store-data+agg-link.during/aliased store-data+agg-link.during/peers
# pairs: store-data+agg-link.during/sets store-data+agg-link.during/unmanaged store-data+agg-link.repeated/advertise
# pairs: store-data+agg-link.repeated/aliased store-data+agg-link.repeated/peers store-data+agg-link.repeated/sets
# pairs: store-data+agg-link.repeated/unmanaged store-data+agg-link.together/advertise
# pairs: store-data+agg-link.together/aliased store-data+agg-link.together/peers store-data+agg-link.together/sets
# pairs: store-data+agg-link.together/unmanaged store-data+fabric.repeated/unmanaged
# pairs: store-data+rack-link.during/advertise store-data+rack-link.during/aliased
# pairs: store-data+rack-link.together/advertise store-data+rack-link.together/aliased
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
latencies: 2745
faults:
  - { at: 63.896599, fault: WithoutDataNetwork, on: [top-1] }
  - { at: 63.896599, until: 143.896599, fault: WithoutDataNetwork, on: [agg-2] }
healed: 623.896599
