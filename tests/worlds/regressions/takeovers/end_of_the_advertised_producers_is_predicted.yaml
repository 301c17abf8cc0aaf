judge: takeover
version: V45
variant: Peers
latencies: 1
origin: EarlierMaestro
earlier:
  Drawn:
    peers: 3
    port: 10003
    reconnect: "2s"
    updaters: [{ interval: "2s", offset: "0s", mode: auto, perm: "0750", sets: [[meminfo, schema]] }]
    listener: "^node"
    plugins: [[meminfo, "1s", "0s"]]
    schema: other
    config: "'instance=x schema=SCHEMA'"
    advertises: "3s"
later:
  Drawn:
    peers: 2
    port: 10003
    reconnect: "1s"
    updaters: [{ interval: "2s", offset: "0s", mode: pull, sets: [[".*", inst]] }]
    listener: ""
    plugins: [[vmstat, "1s", "0s"]]
    schema: meminfo
    config: "{ schema : SCHEMA }"
