judge: takeover
version: V45
variant: Peers
latencies: 9210371
origin: GeneratedFiles
earlier:
  Drawn:
    peers: 4
    splits_last_peer: true
    port: 10002
    reconnect: "1s"
    updaters:
      - { interval: "1s", offset: "100ms", mode: push, perm: "0770", sets: [["^node", inst], [v, schema]] }
    listener: ""
    plugins: [[meminfo, "1s", "0s"], [meminfo, "2s", "50ms"]]
    schema: meminfo
    config: "'schema=SCHEMA'"
later:
  Drawn:
    peers: 2
    port: 10002
    reconnect: "2s"
    updaters: [{ interval: "2s", mode: onchange, producers: "node-[2-3]-ep", sets: [[".*", inst]] }]
    store:
      library: store_csv
      container: c1
      selection: "regex : '^m', decomposition : /d.json"
      flush: "5s"
      path: "/two"
    plugins: [[meminfo, "1s", "0s"], [vmstat, "1s", "50ms"]]
    schema: meminfo
    config: "'schema=SCHEMA'"
    advertises: "3s"
