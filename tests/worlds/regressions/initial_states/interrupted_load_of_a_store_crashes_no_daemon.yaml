judge: initial_state
version: V44
latencies: 1
first:
  - peers: 2
    port: 10003
    reconnect: "2s"
    updaters: [{ interval: "1s", offset: "0s", mode: pull, perm: "0770", sets: [["^node", inst], [v, schema]] }]
    plugins: [[meminfo, "2s", "50ms"], [meminfo, "2s", "50ms"]]
    schema: meminfo
    config: "{ schema : SCHEMA }"
    environment: "A=2"
  - { drained: aggregator-1, standby: true }
steps:
  - { Pass: { interrupted: null } }
  - RestartWithCheckpoint:
      - peers: 3
        splits_last_peer: true
        port: 10003
        reconnect: "2s"
        rail: 1
        unreported_option: "perm : '0750'"
        updaters:
          - interval: "2s"
            offset: "100ms"
            mode: push
            producers: "node-[2-3]-ep"
            sets: [["^node", inst], [v, schema]]
          - { interval: "1s", offset: "0s", mode: auto, perm: "0770", sets: [["^node", inst], [v, schema]] }
        store: { library: store_sos, container: c1, selection: "schema : meminfo", flush: "5s", path: "/two" }
        plugins: [[meminfo, "2s", "50ms"]]
        schema: meminfo
        config: "{ schema : SCHEMA }"
        environment: "A=2"
      - { drained: aggregator-1, standby: false }
  - { Pass: { interrupted: [aggregator-1, 1] } }
last:
  - null
  - { drained: aggregator-1, standby: true }
last_maestro: NewWithoutCheckpoint
