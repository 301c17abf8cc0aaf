judge: takeover
version: V44
variant: Peers
latencies: 16894185
origin: EarlierMaestro
earlier:
  Drawn:
    peers: 3
    port: 10002
    reconnect: "2s"
    updaters: [{ interval: "2s", offset: "100ms", mode: pull, producers: "node-[2-3]-ep", sets: [] }]
    listener: ""
    plugins: [[vmstat, "1s", "0s"], [vmstat, "2s", "50ms"]]
    schema: other
    config: "'instance=x schema=SCHEMA'"
    advertises: "3s"
later:
  Drawn:
    peers: 3
    port: 10002
    reconnect: "2s"
    updaters: [{ interval: "2s", mode: pull, sets: [] }]
    plugins: [[vmstat, "2s", "0s"], [vmstat, "2s", "50ms"]]
    schema: other
    config: "'schema=SCHEMA'"
