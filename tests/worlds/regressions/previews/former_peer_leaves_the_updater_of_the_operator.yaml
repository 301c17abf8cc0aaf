judge: takeover
version: V44
variant: Peers
latencies: 31341443
origin: HandWrittenFiles
earlier:
  Drawn:
    peers: 4
    splits_last_peer: true
    port: 10003
    reconnect: "2s"
    updaters: [{ interval: "2s", offset: "0s", mode: onchange, perm: "0750", sets: [] }]
    plugins: [[vmstat, "1s", "50ms"], [meminfo, "2s", "50ms"]]
    schema: meminfo
    config: "{ schema : SCHEMA }"
later:
  Drawn:
    peers: 4
    port: 10002
    reconnect: "1s"
    updaters: [{ interval: "1s", offset: "100ms", mode: pull, sets: [["^node", inst], [v, schema]] }]
    listener: "^node"
    plugins: [[vmstat, "2s", "50ms"]]
    schema: meminfo
    config: "'schema=SCHEMA'"
    advertises: "3s"
