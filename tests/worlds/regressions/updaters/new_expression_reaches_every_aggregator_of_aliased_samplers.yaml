judge: takeover
version: V44
variant: Aliased
latencies: 1
origin: EarlierMaestro
earlier: { Edited: [["200ms", "200ms, producers: [ { regex: '-[1-5]' } ]"]] }
later: { Edited: [] }
