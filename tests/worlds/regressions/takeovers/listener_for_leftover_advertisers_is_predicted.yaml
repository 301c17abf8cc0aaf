judge: takeover
version: V45
variant: Peers
latencies: 96676808
origin: HandWrittenFiles
earlier:
  Drawn:
    peers: 4
    port: 10002
    reconnect: "2s"
    updaters: [{ interval: "2s", mode: push, producers: ".*-[13]-ep$", sets: [[meminfo, schema]] }]
    plugins: [[vmstat, "1s", "0s"]]
    schema: meminfo
    config: "{ schema : SCHEMA }"
    advertises: "1s"
later:
  Drawn:
    peers: 4
    port: 10002
    reconnect: "2s"
    updaters: [{ interval: "2s", offset: "100ms", mode: onchange, perm: "0770", sets: [] }]
    listener: "^node"
    plugins: [[vmstat, "1s", "50ms"], [meminfo, "2s", "0s"]]
    schema: other
    config: "{ schema : SCHEMA }"
