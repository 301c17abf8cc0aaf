judge: takeover
version: V44
variant: Peers
latencies: 1
origin: EarlierMaestro
earlier:
  Drawn:
    peers: 4
    port: 10003
    reconnect: "2s"
    updaters: [{ interval: "1s", offset: "0s", mode: pull, perm: "0770", sets: [] }]
    plugins: [[vmstat, "1s", "50ms"], [meminfo, "1s", "50ms"]]
    schema: other
    config: "{ schema : SCHEMA }"
    advertises: "1s"
later:
  Drawn:
    peers: 2
    splits_last_peer: true
    port: 10002
    reconnect: "1s"
    updaters: [{ interval: "2s", mode: auto, sets: [["^node", inst], [v, schema]] }]
    listener: ""
    plugins: [[meminfo, "2s", "0s"]]
    schema: meminfo
    config: "'schema=SCHEMA'"
