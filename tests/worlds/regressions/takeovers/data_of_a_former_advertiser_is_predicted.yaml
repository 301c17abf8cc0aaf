judge: takeover
version: V44
variant: Peers
latencies: 1
origin: EarlierMaestro
earlier:
  Drawn:
    peers: 4
    splits_last_peer: true
    port: 10003
    reconnect: "1s"
    updaters: [{ interval: "2s", offset: "100ms", mode: pull, producers: "node-[2-3]-ep", sets: [] }]
    plugins: [[vmstat, "1s", "0s"]]
    schema: meminfo
    config: "{ schema : SCHEMA }"
    advertises: "1s"
later:
  Drawn:
    peers: 2
    splits_last_peer: true
    port: 10003
    reconnect: "1s"
    updaters: [{ interval: "1s", offset: "0s", mode: pull, perm: "0750", sets: [[meminfo, schema]] }]
    listener: ""
    plugins: [[meminfo, "1s", "50ms"], [meminfo, "1s", "50ms"]]
    schema: meminfo
    config: "'schema=SCHEMA'"
