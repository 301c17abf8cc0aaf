judge: initial_state
version: V45
latencies: 1
first:
  - peers: 3
    port: 10003
    reconnect: "2s"
    updaters:
      - { interval: "1s", offset: "100ms", mode: push, producers: ".*-[13]-ep$", sets: [[meminfo, schema]] }
    store:
      library: store_sos
      selection: "regex : '^m', decomposition : /d.json"
      flush: "10s"
      perm: "0750"
      path: "/two"
    plugins: [[vmstat, "1s", "50ms"], [vmstat, "2s", "0s"]]
    schema: meminfo
    config: "'schema=SCHEMA'"
  - { drained: aggregator-1, standby: false }
steps:
  - { Pass: { interrupted: null } }
  - { DaemonRestarts: aggregator-1 }
  - { Pass: { interrupted: [sampler-1, 4] } }
  - { DaemonRestarts: aggregator-1 }
last:
  - null
  - { drained: aggregator-2, standby: false }
last_maestro: Same
