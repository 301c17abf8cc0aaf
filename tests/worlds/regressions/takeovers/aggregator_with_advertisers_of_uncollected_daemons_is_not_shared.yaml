judge: takeover
version: V45
variant: Peers
latencies: 11600351
origin: GeneratedFiles
earlier:
  Drawn:
    peers: 2
    splits_last_peer: true
    port: 10002
    reconnect: "1s"
    updaters: [{ interval: "1s", offset: "0s", mode: pull, sets: [[meminfo, schema]] }]
    listener: ""
    plugins: [[meminfo, "2s", "0s"], [vmstat, "2s", "50ms"]]
    schema: other
    config: "{ schema : SCHEMA }"
    advertises: "3s"
later:
  Drawn:
    peers: 2
    port: 10002
    reconnect: "1s"
    updaters: [{ interval: "1s", offset: "0s", mode: push, perm: "0770", sets: [[".*", inst]] }]
    plugins: [[vmstat, "2s", "0s"], [meminfo, "1s", "0s"]]
    schema: other
    config: "{ schema : SCHEMA }"
    advertises: "1s"
