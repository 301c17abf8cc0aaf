judge: takeover
version: V45
variant: Peers
latencies: 50740356
origin: GeneratedFiles
earlier:
  Drawn:
    peers: 4
    splits_last_peer: true
    port: 10003
    reconnect: "2s"
    updaters:
      -
        interval: "2s"
        offset: "100ms"
        mode: auto
        producers: ".*-[13]-ep$"
        perm: "0750"
        sets: [[meminfo, schema]]
    listener: "^node"
    plugins: [[meminfo, "1s", "0s"]]
    schema: other
    config: "{ schema : SCHEMA }"
later:
  Drawn:
    peers: 2
    port: 10002
    reconnect: "1s"
    updaters: [{ interval: "2s", mode: onchange, sets: [] }]
    plugins: [[meminfo, "1s", "50ms"], [vmstat, "1s", "0s"]]
    schema: other
    config: "{ schema : SCHEMA }"
    advertises: "3s"
