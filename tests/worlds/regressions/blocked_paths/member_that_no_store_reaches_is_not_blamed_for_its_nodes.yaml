# agg-1 is rightly bypassed because no store reaches it, and so gets no trial. The status must not name the rack, whose
# outage is over.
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
latencies: 3444
faults:
  - { at: 118.614244, fault: { DataCut: Both }, on: [agg-1, top-1, top-2] }
  - { at: 63.614244, until: 143.614244, fault: WithoutDataNetwork, on: [node-1, node-2] }
healed: 623.614244
