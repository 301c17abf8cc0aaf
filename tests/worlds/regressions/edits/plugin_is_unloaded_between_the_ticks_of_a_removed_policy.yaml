judge: initial_state
version: Main
latencies: 33507396
first:
  -
    peers: 3
    port: 10002
    reconnect: "1s"
    updaters: [{ interval: "1s", offset: "0s", mode: pull, perm: "0770", sets: [[".*", inst]] }]
    subscribes: true
    store: { library: store_csv, selection: "schema : meminfo", flush: "10s", perm: "0770", path: "/one" }
    plugins: [[meminfo, "1s", "50ms"]]
    schema: meminfo
    config: "'schema=SCHEMA'"
  - { drained: null, standby: true }
steps:
  - OtherAggregatorFails
  - { Pass: { interrupted: [aggregator-1, 944] } }
  -
    Reconfigure:
      -
        peers: 2
        splits_last_peer: true
        port: 10002
        reconnect: "2s"
        rail: 2
        unreported_option: "perm : '0770'"
        updaters:
          - { interval: "2s", offset: "100ms", mode: pull, producers: ".*-[13]-ep$", perm: "0770", sets: [] }
        subscribes: true
        plugins: [[vmstat, "2s", "50ms"]]
        schema: meminfo
        config: "{ schema : SCHEMA }"
        advertises: "3s"
        environment: "B=1"
      - { drained: null, standby: true }
  - { Pass: { interrupted: null } }
last:
  - null
  - { drained: aggregator-2, standby: false }
last_maestro: NewWithCheckpoint
