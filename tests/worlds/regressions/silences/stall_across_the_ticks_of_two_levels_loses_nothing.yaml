# The aggregator misses its own tick and that of the next level, which fetches the previous sample. It is back before
# any of its responses is late.
judge: timeline
cluster: Uneven
stretch: 10
version: V45
variant: Advertise
latencies: 12492695
by_sets: true
faults:
  - { at: 50.440433, until: 51.053073, fault: Hanging, on: [l1-agg-1] }
healed: 130.0
