# After its outage, the node connects to another member before its owner. The producer moves there, so that it loses no
# more rows, and is stopped on the owner just as that has connected too. No aggregator is blamed.
# breaks: NeedlessStop
# pairs: agg-drained+node-link healthy+node-link.together/advertise healthy+node-link.together/aliased
# pairs: healthy+node-link.repeated/aliased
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
variant: Advertise
latencies: 2015
faults:
  - { at: 63.036497, fault: Drained, on: [agg-1] }
  - { at: 143.036497, until: 208.036497, fault: WithoutDataNetwork, on: [node-4] }
healed: 688.036497
