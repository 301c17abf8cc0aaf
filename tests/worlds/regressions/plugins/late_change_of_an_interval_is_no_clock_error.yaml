judge: initial_state
version: Main
latencies: 77261268
first:
  -
    peers: 2
    port: 10002
    reconnect: "1s"
    updaters: [{ interval: "2s", offset: "100ms", mode: pull, perm: "0750", sets: [] }]
    plugins: [[vmstat, "2s", "0s"]]
    schema: meminfo
    config: "{ schema : SCHEMA }"
  - { drained: null, standby: true }
steps:
  -
    Reconfigure:
      -
        peers: 2
        splits_last_peer: true
        port: 10003
        reconnect: "2s"
        rail: 1
        unreported_option: "perm : '0770'"
        updaters: [{ interval: "1s", mode: pull, perm: "0750", sets: [] }]
        store: { library: store_sos, container: c2, selection: "schema : vmstat", perm: "0770", path: "/one" }
        plugins: [[meminfo, "2s", "50ms"], [meminfo, "2s", "50ms"]]
        schema: other
        config: "'schema=SCHEMA'"
        environment: "A=2"
      - { drained: aggregator-1, standby: true }
  - { Wait: { us: 1200000 } }
last:
  -
    peers: 3
    port: 10002
    reconnect: "2s"
    updaters: [{ interval: "2s", offset: "0s", mode: push, producers: ".*-[13]-ep$", sets: [[".*", inst]] }]
    store:
      library: store_sos
      container: c2
      selection: "schema : vmstat"
      flush: "5s"
      perm: "0750"
      path: "/one"
    plugins: [[vmstat, "1s", "50ms"], [vmstat, "1s", "0s"]]
    schema: other
    config: "{ schema : SCHEMA }"
  - { drained: aggregator-2, standby: false }
last_maestro: Same
