judge: takeover
version: V45
variant: Aliased
latencies: 90393810
origin: HandWrittenFiles
earlier: { Edited: [] }
later:
  Edited:
    - ["400ms", "400ms, sets: [ meminfo ]"]
    - ["hosts: \"a-[1-3]\",", "hosts: \"a-[1-3]\", drained: agg-3,"]
