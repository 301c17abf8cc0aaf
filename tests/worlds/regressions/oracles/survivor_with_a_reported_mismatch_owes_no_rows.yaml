judge: initial_state
version: V45
latencies: 77898902
first:
  -
    peers: 3
    splits_last_peer: true
    port: 10003
    reconnect: "2s"
    unreported_option: "perm : '0770'"
    updaters: [{ interval: "2s", offset: "0s", mode: push, perm: "0770", sets: [[meminfo, schema]] }]
    plugins: [[meminfo, "1s", "0s"]]
    schema: meminfo
    config: "'schema=SCHEMA'"
    advertises: "3s"
  - { drained: aggregator-1, standby: true }
steps:
  - { Pass: { interrupted: [sampler-1, 515] } }
  - { Pass: { interrupted: [sampler-1, 529] } }
  - { Pass: { interrupted: null } }
  - { Pass: { interrupted: [sampler-1, 745] } }
last:
  -
    peers: 3
    port: 10002
    reconnect: "2s"
    updaters: [{ interval: "1s", offset: "100ms", mode: auto, producers: "node-[2-3]-ep", sets: [] }]
    store:
      library: store_sos
      container: c2
      selection: "schema : meminfo"
      flush: "5s"
      perm: "0750"
      path: "/two"
    plugins: [[vmstat, "2s", "50ms"]]
    schema: meminfo
    config: "{ schema : SCHEMA }"
  - { drained: null, standby: false }
last_maestro: Same
