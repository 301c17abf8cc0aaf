judge: takeover
version: V44
variant: Peers
latencies: 1
origin: HandWrittenFiles
earlier:
  Drawn:
    peers: 2
    port: 10002
    reconnect: "1s"
    updaters:
      - { interval: "2s", offset: "100ms", mode: push, perm: "0770", sets: [["^node", inst], [v, schema]] }
    plugins: [[vmstat, "2s", "0s"]]
    schema: meminfo
    config: "{ schema : SCHEMA }"
later:
  Drawn:
    peers: 3
    port: 10003
    reconnect: "2s"
    updaters: [{ interval: "2s", offset: "100ms", mode: pull, sets: [[".*", inst]] }]
    listener: ""
    plugins: [[meminfo, "2s", "50ms"]]
    schema: other
    config: "'instance=x schema=SCHEMA'"
    advertises: "3s"
