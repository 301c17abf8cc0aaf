# Many other latencies have the defect of open/drain_without_a_gap_between_ticks_crashes_no_store.yaml.
judge: lone_events
cluster:
  Shape:
    nodes: 4
    aggregators: 3
    tops: 2
    levels: 3
    is_auto: true
    interval_us: 250000
    reconnect_s: 1
    advertises: false
version: Main
variant: Aliased
latencies: 5
faults:
  - { at: 41.969022, until: 41.979022, fault: Dead, on: [node-1] }
  - { at: 116.462161, until: 129.462161, fault: Drained, on: [mid-1] }
healed: 165.962161
