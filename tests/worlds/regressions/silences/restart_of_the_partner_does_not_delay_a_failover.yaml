judge: two_faults
cluster:
  Shape:
    nodes: 4
    aggregators: 3
    tops: 2
    levels: 2
    is_auto: false
    interval_us: 10000000
    reconnect_s: 20
    advertises: false
version: Main
variant: Aliased
latencies: 82024557
faults:
  - { at: 41.466737, until: 71.01585, fault: WithoutNetwork, on: [top-1] }
  - { at: 44.88215, until: 47.318614, fault: Dead, on: [top-2] }
healed: 121.01585
