judge: takeover
version: V45
variant: Aliased
latencies: 35220461
origin: HandWrittenFiles
earlier: { Edited: [] }
later:
  Edited:
    - ["200ms", "200ms, sets: [ { regex: loadavg, field: schema } ]"]
    - ["hosts: \"a-[1-3]\",", "hosts: \"a-[1-3]\", drained: agg-3,"]
