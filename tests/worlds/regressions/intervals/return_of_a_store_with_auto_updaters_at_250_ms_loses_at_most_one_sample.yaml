judge: lone_events
cluster:
  Shape:
    nodes: 4
    aggregators: 3
    tops: 2
    levels: 2
    is_auto: true
    interval_us: 250000
    reconnect_s: 1
    advertises: false
version: V45
variant: Advertise
latencies: 60592183
faults:
  - { at: 63.677227, until: 76.677227, fault: Drained, on: [top-2] }
healed: 140.008684
