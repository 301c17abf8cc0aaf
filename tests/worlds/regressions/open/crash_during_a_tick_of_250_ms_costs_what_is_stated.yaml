# The crash loses the sample that is between two levels, and ldmsd needs 2.1 s to connect and fetch. Together, that is
# one sample more than the cell. The manual states this limit for a failure during a fetch, but the oracle allows none.
# breaks: LostBeyondTable
judge: lone_events
cluster:
  Shape:
    nodes: 4
    aggregators: 3
    tops: 2
    levels: 3
    is_auto: false
    interval_us: 250000
    reconnect_s: 1
    advertises: false
bystanders:
  - { NodesAreOff: { are_managed: false } }
version: V45
variant: Peers
latencies: 83355703
faults:
  - { at: 41.96468, until: 41.97468, fault: Dead, on: [node-1] }
  - { at: 63.669982, until: 76.669982, fault: Drained, on: [mid-1] }
  - { at: 103.3484, until: 116.3484, fault: Drained, on: [agg-3] }
healed: 152.8484
