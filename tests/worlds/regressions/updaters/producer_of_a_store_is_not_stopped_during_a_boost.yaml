judge: takeover
version: V44
variant: Peers
latencies: 1
origin: HandWrittenFiles
earlier:
  Drawn:
    peers: 4
    port: 10002
    reconnect: "2s"
    updaters:
      - interval: "2s"
        offset: "0s"
        mode: push
        producers: "node-[2-3]-ep"
        perm: "0770"
        sets: [["^node", inst], [v, schema]]
    store: { library: store_csv, container: c2, selection: "schema : meminfo", perm: "0770", path: "/two" }
    plugins: [[meminfo, "2s", "50ms"]]
    schema: other
    config: "'schema=SCHEMA'"
later:
  Drawn:
    peers: 3
    splits_last_peer: true
    port: 10003
    reconnect: "1s"
    updaters:
      - { interval: "1s", offset: "0s", mode: auto, producers: ".*-[13]-ep$", perm: "0770", sets: [] }
      - { interval: "2s", offset: "0s", mode: push, perm: "0750", sets: [["^node", inst], [v, schema]] }
    subscribes: true
    plugins: [[meminfo, "1s", "50ms"], [vmstat, "1s", "0s"]]
    schema: meminfo
    config: "{ schema : SCHEMA }"
