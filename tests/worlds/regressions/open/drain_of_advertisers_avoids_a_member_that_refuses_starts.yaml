# After the handover to the refusing member has timed out, the drain waits for its retry instead of trying the third.
# breaks: WrongCommandResult
# pairs: agg-refusing+service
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
latencies: 2011
faults:
  - { at: 64.772711, fault: { Refusing: prdcr_start_regex }, on: [agg-1] }
  - { at: 144.772711, until: 269.772711, fault: Drained, on: [agg-2] }
  - { at: 263.772711, until: 264.772711, fault: Dead, on: [agg-2] }
healed: 749.772711
