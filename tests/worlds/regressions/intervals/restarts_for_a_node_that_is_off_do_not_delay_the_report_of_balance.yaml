judge: two_faults
cluster:
  Shape:
    nodes: 4
    aggregators: 3
    tops: 2
    levels: 2
    is_auto: false
    interval_us: 2000000
    reconnect_s: 20
    advertises: false
bystanders:
  - { NodesAreOff: { are_managed: false } }
  - RejectedPlugin
version: V45
variant: Aliased
latencies: 36089227
faults:
  - { at: 25.117691, until: 27.946725, fault: WithoutNetwork, on: [top-1] }
  - { at: 29.939, until: 62.285045, fault: Drained, on: [agg-1] }
healed: 96.285045
