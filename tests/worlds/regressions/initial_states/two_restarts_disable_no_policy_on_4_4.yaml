judge: initial_state
version: V44
latencies: 1
first:
  - peers: 3
    port: 10003
    reconnect: "1s"
    updaters: [{ interval: "1s", offset: "0s", mode: pull, producers: "node-[2-3]-ep", sets: [[".*", inst]] }]
    store: { library: store_sos, selection: "schema : meminfo", flush: "10s", perm: "0750", path: "/one" }
    plugins: [[vmstat, "2s", "50ms"], [vmstat, "2s", "0s"]]
    schema: other
    config: "'schema=SCHEMA'"
  - { drained: aggregator-1, standby: false }
steps:
  - { Pass: { interrupted: null } }
  - { DaemonRestarts: aggregator-1 }
  - { Pass: { interrupted: null } }
  - { DaemonRestarts: aggregator-1 }
last:
  - null
  - { drained: aggregator-2, standby: true }
last_maestro: Same
