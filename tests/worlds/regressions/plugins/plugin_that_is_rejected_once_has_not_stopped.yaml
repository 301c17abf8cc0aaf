judge: initial_state
version: Main
latencies: 26887854
first:
  -
    peers: 3
    port: 10002
    reconnect: "2s"
    updaters:
      - { interval: "2s", offset: "100ms", mode: pull, perm: "0750", sets: [["^node", inst], [v, schema]] }
    plugins: [[meminfo, "2s", "0s"], [vmstat, "2s", "0s"]]
    schema: meminfo
    config: "{ schema : SCHEMA }"
  - { drained: aggregator-1, standby: true }
steps:
  - { Pass: { interrupted: null } }
last:
  -
    peers: 3
    splits_last_peer: true
    port: 10002
    reconnect: "1s"
    updaters:
      - { interval: "1s", mode: onchange, producers: "node-[2-3]-ep", perm: "0750", sets: [[meminfo, schema]] }
    store:
      library: store_csv
      container: c2
      selection: "schema : meminfo"
      flush: "10s"
      perm: "0770"
      path: "/two"
    plugins: [[vmstat, "2s", "0s"], [meminfo, "2s", "50ms"]]
    schema: other
    config: "{ schema : SCHEMA }"
  - { drained: aggregator-1, standby: false }
last_maestro: NewWithCheckpoint
