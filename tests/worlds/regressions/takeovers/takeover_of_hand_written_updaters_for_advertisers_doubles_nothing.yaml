judge: takeover
version: V45
variant: Advertise
latencies: 64383683
origin: HandWrittenFiles
earlier:
  Edited:
    - ["200ms", "200ms, producers: [ { regex: '-[1-5]' } ]"]
    - ["hosts: \"a-[1-3]\",", "hosts: \"a-[1-3]\", drained: agg-3,"]
later: { Edited: [] }
