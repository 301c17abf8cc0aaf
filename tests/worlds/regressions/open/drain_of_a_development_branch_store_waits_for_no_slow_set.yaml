# A store of the development branch can crash if it stops a producer beside a temporary updater. The slow set
# therefore does not trail, and the fast one is stored twice until the slow one's tick.
# breaks: DoubledBeyondTable
judge: lone_events
cluster:
  Shape:
    nodes: 4
    aggregators: 3
    tops: 2
    levels: 1
    is_auto: true
    interval_us: 250000
    reconnect_s: 20
    advertises: false
bystanders:
  - { SlowPlugin: { interval_s: 60, has_updater: false } }
version: Main
variant: Peers
latencies: 63308787
faults:
  - { at: 41.962334, until: 54.962334, fault: Drained, on: [top-2] }
  - { at: 76.742845, until: 89.742845, fault: Drained, on: [top-2] }
  - { at: 116.439264, until: 129.439264, fault: Drained, on: [top-2] }
healed: 165.939264
