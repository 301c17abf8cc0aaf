judge: takeover
version: V44
variant: Peers
latencies: 1
origin: GeneratedFiles
earlier:
  Drawn:
    peers: 2
    port: 10002
    reconnect: "2s"
    updaters:
      - interval: "1s"
        offset: "0s"
        mode: onchange
        producers: ".*-[13]-ep$"
        perm: "0770"
        sets: [[meminfo, schema]]
    plugins: [[vmstat, "1s", "50ms"], [meminfo, "1s", "50ms"]]
    schema: meminfo
    config: "{ schema : SCHEMA }"
later:
  Drawn:
    peers: 4
    port: 10002
    reconnect: "2s"
    updaters: [{ interval: "1s", mode: auto, sets: [] }]
    listener: ""
    plugins: [[meminfo, "2s", "0s"], [meminfo, "1s", "50ms"]]
    schema: other
    config: "{ schema : SCHEMA }"
    advertises: "3s"
