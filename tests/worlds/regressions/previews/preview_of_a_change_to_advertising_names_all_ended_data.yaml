judge: takeover
version: V44
variant: Peers
latencies: 33947424
origin: EarlierMaestro
earlier:
  Drawn:
    peers: 4
    port: 10003
    reconnect: "2s"
    updaters: [{ interval: "2s", offset: "0s", mode: pull, perm: "0750", sets: [] }]
    plugins: [[vmstat, "1s", "50ms"], [meminfo, "2s", "0s"]]
    schema: other
    config: "'schema=SCHEMA'"
later:
  Drawn:
    peers: 4
    port: 10002
    reconnect: "1s"
    updaters:
      - { interval: "2s", offset: "100ms", mode: auto, producers: ".*-[13]-ep$", perm: "0770", sets: [] }
    listener: ""
    plugins: [[meminfo, "1s", "0s"]]
    schema: other
    config: "'instance=x schema=SCHEMA'"
    advertises: "3s"
