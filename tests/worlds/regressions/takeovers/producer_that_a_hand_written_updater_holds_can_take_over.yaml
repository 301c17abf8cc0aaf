judge: takeover
version: V44
variant: Peers
latencies: 58187411
origin: HandWrittenFiles
earlier:
  Drawn:
    peers: 4
    port: 10002
    reconnect: "1s"
    updaters: [{ interval: "1s", offset: "100ms", mode: push, perm: "0770", sets: [[meminfo, schema]] }]
    plugins: [[meminfo, "2s", "50ms"]]
    schema: other
    config: "{ schema : SCHEMA }"
later:
  Drawn:
    peers: 2
    splits_last_peer: true
    port: 10003
    reconnect: "1s"
    updaters: [{ interval: "2s", offset: "0s", mode: pull, sets: [[meminfo, schema]] }]
    plugins: [[vmstat, "1s", "0s"]]
    schema: meminfo
    config: "'instance=x schema=SCHEMA'"
