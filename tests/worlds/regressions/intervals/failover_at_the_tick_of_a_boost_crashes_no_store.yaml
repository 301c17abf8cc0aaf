# This guards against a defect that no known value of `latencies` shows, but whose cause may remain:
# The stop of a stuck producer waits for no tick. A boost of the same failover is just fetching on the third level, and the
# development branch crashes.
judge: timeline
cluster: { Fixture: three-levels-current }
stretch: 60
bystanders:
  - { NodesAreOff: { are_managed: true } }
  - RejectedPlugin
  - BrokenTree
version: Main
variant: Aliased
latencies: 57020277
three_instances: true
faults:
  - { at: 0.828141, until: 33.45053, fault: Dead, on: [l1-agg-2] }
  - { at: 12.2812, fault: { Meddling: 707 }, on: [l1-agg-3] }
  - { at: 16.498133, fault: { Meddling: 835 }, on: [l2-agg-2] }
  - { at: 30.646266, until: 48.237119, fault: { Peer: { Blind: 1 } } }
  - { at: 35.097018, fault: { Meddling: 37 }, on: [l1-agg-2] }
  - { at: 57.517922, until: 88.318926, fault: Drained, on: [l2-agg-2] }
  - { at: 59.136537, until: 88.345615, fault: Hanging, on: [sampler-4] }
  - { at: 61.977013, until: 91.378458, fault: Dead, on: [l1-agg-2] }
  - { at: 67.317136, until: 70.285519, fault: Dead, on: [l1-agg-3] }
  - { at: 72.47296, until: 92.722171, fault: Hanging, on: [sampler-2] }
healed: 95.0
afterwards:
  - { after: 180.893165, fault: Hanging, on: l1-agg-2 }
