# After the boot, the owner gets a minute for TCP's next attempt before its turn begins. The second substitute has the
# path, so rows resume after 105 s.
# breaks: RowsStayMissing
# pairs: only-route+rack-off.during/sets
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
variant: Sets
latencies: 2569
faults:
  - { at: 118.156698, fault: { DataCut: Both }, on: [agg-2, node-1, node-2] }
  - { at: 118.156698, fault: { DataCut: Both }, on: [agg-3, node-1, node-2] }
  - { at: 63.156698, until: 143.156698, fault: Dead, on: [node-1, node-2] }
  - { at: 63.156698, until: 143.156698, fault: WithoutPower, on: [node-1, node-2] }
healed: 623.156698
