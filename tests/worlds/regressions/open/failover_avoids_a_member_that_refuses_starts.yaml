# maestro learns only from the failover that a member refuses to start producers, so these need a retry.
# breaks: LateFailover
# pairs: agg-refusing+agg-hang agg-refusing+agg-reboot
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
latencies: 2020
faults:
  - { at: 63.602818, fault: { Refusing: prdcr_start_regex }, on: [agg-1] }
  - { at: 143.602818, until: 178.602818, fault: Hanging, on: [agg-2] }
healed: 658.602818
