# This guards against a defect that no known value of `latencies` shows, but whose cause may remain:
# The removed sampler still advertises itself to the restarted aggregator. `match_part` rejects an updater that lists a
# producer to be deleted, but each replacement selects `.*` and lists it again.
judge: timeline
cluster: { Fixture: three-levels-current }
version: V45
variant: Aliased
latencies: 101
slow: { l1-agg-2: 0.530094, l2-agg-1: 1.197378 }
faults:
  - { at: 29.39296, until: 29.46455, fault: Dead, on: [l1-agg-2] }
  - { at: 52.651948, fault: Toggled, on: [sampler-2] }
  - { at: 54.051154, until: 86.797113, fault: Dead, on: [l1-agg-2] }
healed: 95.0
