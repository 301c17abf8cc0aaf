# failover.md names this file as the method for its figures of `--standby`.
# With `tests/real.sh --keep DIR`, the file `trace` lists the gaps.
judge: timeline
cluster:
  Shape:
    nodes: 4
    aggregators: 4
    tops: 2
    levels: 2
    is_auto: false
    interval_us: 1000000
    reconnect_s: 20
    advertises: false
version: V45
variant: Peers
latencies: 1
standby: true
faults:
  - { at: 30.1, until: 45.0, fault: Dead, on: [agg-1] }
  - { at: 90.1, until: 105.0, fault: Hanging, on: [agg-2] }
  - { at: 150.6, until: 165.0, fault: WithoutPower, on: [agg-3] }
  - { at: 210.1, until: 225.0, fault: WithoutNetwork, on: [agg-4] }
healed: 260.0
