judge: takeover
version: V45
variant: Peers
latencies: 48849080
origin: GeneratedFiles
earlier:
  Drawn:
    peers: 2
    port: 10003
    reconnect: "1s"
    updaters: [{ interval: "1s", mode: onchange, sets: [[meminfo, schema]] }]
    listener: "^node"
    store:
      library: store_sos
      container: c2
      selection: "regex : '^m', decomposition : /d.json"
      flush: "5s"
      path: "/two"
    plugins: [[vmstat, "1s", "0s"]]
    schema: other
    config: "'schema=SCHEMA'"
    advertises: "1s"
later:
  Drawn:
    peers: 4
    splits_last_peer: true
    port: 10002
    reconnect: "1s"
    updaters:
      -
        interval: "2s"
        offset: "0s"
        mode: auto
        producers: ".*-[13]-ep$"
        perm: "0770"
        sets: [[meminfo, schema]]
      - { interval: "1s", mode: auto, perm: "0770", sets: [[meminfo, schema]] }
    plugins: [[meminfo, "1s", "50ms"], [vmstat, "1s", "50ms"]]
    schema: other
    config: "'instance=x schema=SCHEMA'"
