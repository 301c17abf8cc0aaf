judge: takeover
version: V45
variant: Peers
latencies: 81142431
origin: HandWrittenFiles
earlier:
  Drawn:
    peers: 2
    port: 10003
    reconnect: "2s"
    updaters: [{ interval: "1s", mode: onchange, perm: "0770", sets: [] }]
    plugins: [[meminfo, "1s", "0s"]]
    schema: other
    config: "{ schema : SCHEMA }"
    advertises: "3s"
later:
  Drawn:
    peers: 4
    port: 10002
    reconnect: "2s"
    updaters: [{ interval: "1s", offset: "100ms", mode: onchange, perm: "0750", sets: [[meminfo, schema]] }]
    listener: ""
    plugins: [[meminfo, "2s", "0s"], [vmstat, "2s", "50ms"]]
    schema: other
    config: "{ schema : SCHEMA }"
    advertises: "1s"
