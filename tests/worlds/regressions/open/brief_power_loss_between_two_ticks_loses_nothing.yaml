# The host is back before a response is late, so its reset counts as a crash at that moment. `served_ticks::at_failure`
# then takes the tick at 42 s for stored, and the store's temporary updater waits for the next sample.
# breaks: LostBeyondTable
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
    advertises: true
version: Main
variant: Peers
latencies: 44710197
faults:
  - { at: 41.556922, until: 42.602379, fault: WithoutPower, on: [agg-2] }
healed: 106.094686
