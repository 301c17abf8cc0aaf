judge: takeover
version: V45
variant: Peers
latencies: 1
origin: HandWrittenFiles
earlier:
  Drawn:
    peers: 3
    port: 10002
    reconnect: "1s"
    updaters: [{ interval: "2s", offset: "0s", mode: pull, perm: "0750", sets: [["^node", inst], [v, schema]] }]
    plugins: [[meminfo, "2s", "0s"], [vmstat, "1s", "50ms"]]
    schema: other
    config: "'schema=SCHEMA'"
    advertises: "3s"
later:
  Drawn:
    peers: 4
    splits_last_peer: true
    port: 10002
    reconnect: "2s"
    updaters: [{ interval: "2s", mode: push, producers: "node-[2-3]-ep", perm: "0770", sets: [] }]
    listener: ""
    plugins: [[vmstat, "2s", "50ms"], [meminfo, "1s", "50ms"]]
    schema: meminfo
    config: "'schema=SCHEMA'"
    advertises: "1s"
