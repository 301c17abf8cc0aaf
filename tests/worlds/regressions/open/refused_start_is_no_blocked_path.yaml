# A member that refuses to restart its producers is rightly bypassed, but the status blames its data path.
# breaks: StatusStaysWrong
# pairs: agg-refusing+fabric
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
latencies: 1873
faults:
  - { at: 63.291646, fault: { Refusing: prdcr_start_regex }, on: [agg-1] }
  - { at: 143.291646, until: 178.291646, fault: WithoutDataNetwork, on: [agg-1, agg-2, agg-3, top-1, top-2] }
healed: 658.291646
