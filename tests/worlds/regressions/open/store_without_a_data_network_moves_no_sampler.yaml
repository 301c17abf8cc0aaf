# At 60 s, the first level bypasses a store without a data network before the last level does. Its producers leave a
# healthy aggregator until the repair, and others collect their samples.
# breaks: LostWithoutCause NeedlessStop
judge: timeline
cluster:
  Shape:
    nodes: 6
    aggregators: 3
    tops: 2
    levels: 2
    is_auto: false
    interval_us: 60000000
    reconnect_s: 1
    advertises: false
version: V44
variant: Advertise
latencies: 67678200
standby: true
faults:
  - { at: 355.652452, until: 1015.210132, fault: WithoutDataNetwork, on: [top-2] }
healed: 1016.210132
