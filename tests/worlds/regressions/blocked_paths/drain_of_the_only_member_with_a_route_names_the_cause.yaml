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
latencies: 2008
faults:
  - { at: 60.399596, fault: { DataCut: Both }, on: [agg-2, node-1, node-2] }
  - { at: 60.399596, fault: { DataCut: Both }, on: [agg-3, node-1, node-2] }
  - { at: 140.399596, until: 260.399596, fault: Drained, on: [agg-1] }
healed: 740.399596
