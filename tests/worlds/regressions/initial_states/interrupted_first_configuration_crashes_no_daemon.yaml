judge: initial_state
version: V44
latencies: 1
first:
  - peers: 3
    port: 10003
    reconnect: "2s"
    updaters:
      - interval: "1s"
        offset: "0s"
        mode: pull
        producers: ".*-[13]-ep$"
        perm: "0750"
        sets: [[".*", inst]]
    store: { library: store_sos, container: c2, selection: "schema : meminfo", flush: "5s", path: "/two" }
    plugins: [[meminfo, "1s", "0s"], [meminfo, "1s", "50ms"]]
    schema: other
    config: "'schema=SCHEMA'"
    environment: "A=2"
  - { drained: aggregator-2, standby: true }
steps:
  - { Pass: { interrupted: [aggregator-1, 5] } }
last:
  - null
  - { drained: null, standby: false }
last_maestro: NewWithCheckpoint
