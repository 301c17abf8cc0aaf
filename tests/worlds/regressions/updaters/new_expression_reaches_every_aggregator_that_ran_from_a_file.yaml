judge: takeover
version: Main
variant: Aliased
latencies: 1
origin: GeneratedFiles
earlier: { Edited: [["200ms", "200ms, producers: [ { regex: '-[1-5]' } ]"]] }
later: { Edited: [] }
