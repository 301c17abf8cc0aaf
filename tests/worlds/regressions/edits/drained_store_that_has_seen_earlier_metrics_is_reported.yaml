judge: initial_state
version: V45
latencies: 78171347
first:
  -
    peers: 2
    splits_last_peer: true
    port: 10003
    reconnect: "1s"
    updaters:
      - { interval: "2s", offset: "100ms", mode: onchange, perm: "0750", sets: [["^node", inst], [v, schema]] }
    plugins: [[vmstat, "2s", "50ms"]]
    schema: meminfo
    config: "{ schema : SCHEMA }"
  - { drained: null, standby: false }
steps:
  - { Pass: { interrupted: null } }
last:
  -
    peers: 3
    port: 10002
    reconnect: "2s"
    updaters: [{ interval: "1s", offset: "0s", mode: push, sets: [[meminfo, schema]] }]
    store:
      library: store_csv
      container: c1
      selection: "schema : meminfo"
      flush: "10s"
      perm: "0750"
      path: "/one"
    plugins: [[meminfo, "1s", "0s"], [meminfo, "1s", "50ms"]]
    schema: meminfo
    config: "'schema=SCHEMA'"
  - { drained: aggregator-2, standby: false }
last_maestro: NewWithCheckpoint
