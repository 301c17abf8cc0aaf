judge: takeover
version: Main
variant: Advertise
latencies: 27688228
origin: GeneratedFiles
earlier: { Edited: [["200ms", "200ms, producers: [ { regex: '-[1-5]' } ]"]] }
later: { Edited: [] }
