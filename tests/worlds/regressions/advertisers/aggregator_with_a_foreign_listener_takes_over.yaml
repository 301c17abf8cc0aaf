judge: initial_state
version: V44
latencies: 86278513
first:
  -
    peers: 4
    port: 10003
    reconnect: "1s"
    updaters: [{ interval: "2s", offset: "100ms", mode: pull, perm: "0770", sets: [[".*", inst]] }]
    plugins: [[vmstat, "1s", "50ms"], [meminfo, "1s", "50ms"]]
    schema: meminfo
    config: "'schema=SCHEMA'"
  - { drained: aggregator-2, standby: false }
steps:
  - { Foreign: [aggregator-1, "prdcr_listen_add name=listen regex=^x"] }
last:
  -
    peers: 3
    port: 10003
    reconnect: "1s"
    updaters: [{ interval: "1s", offset: "100ms", mode: pull, perm: "0770", sets: [[".*", inst]] }]
    listener: "^node"
    plugins: [[meminfo, "2s", "50ms"], [meminfo, "2s", "0s"]]
    schema: other
    config: "'schema=SCHEMA'"
    advertises: "1s"
  - { drained: aggregator-1, standby: false }
last_maestro: NewWithCheckpoint
