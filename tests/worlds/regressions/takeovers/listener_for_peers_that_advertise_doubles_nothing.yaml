judge: takeover
version: V45
variant: Peers
latencies: 1
origin: HandWrittenFiles
earlier:
  Drawn:
    peers: 4
    port: 10002
    reconnect: "1s"
    updaters: [{ interval: "1s", mode: pull, sets: [[".*", inst]] }]
    plugins: [[vmstat, "1s", "0s"]]
    schema: meminfo
    config: "'schema=SCHEMA'"
    advertises: "3s"
later:
  Drawn:
    peers: 3
    port: 10002
    reconnect: "2s"
    updaters: [{ interval: "1s", offset: "0s", mode: pull, perm: "0750", sets: [[".*", inst]] }]
    listener: "^node"
    plugins: [[meminfo, "2s", "50ms"], [vmstat, "2s", "50ms"]]
    schema: meminfo
    config: "{ schema : SCHEMA }"
    advertises: "1s"
