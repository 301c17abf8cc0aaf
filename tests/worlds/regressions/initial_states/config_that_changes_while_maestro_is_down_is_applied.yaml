judge: maestros_own_state
version: V45
latencies: 87364555
first:
  - peers: 3
    port: 10003
    reconnect: "2s"
    updaters: [{ interval: "1s", mode: onchange, perm: "0750", sets: [] }]
    plugins: [[vmstat, "2s", "0s"], [vmstat, "2s", "50ms"]]
    schema: meminfo
    config: "{ schema : SCHEMA }"
  - { drained: aggregator-2, standby: false }
steps:
  - { Pass: { interrupted: null } }
  - Reconfigure:
      - peers: 3
        port: 10003
        reconnect: "2s"
        rail: 2
        updaters:
          - { interval: "2s", mode: pull, sets: [["^node", inst], [v, schema]] }
          - { interval: "2s", offset: "0s", mode: push, perm: "0750", sets: [] }
        subscribes: true
        listener: ""
        store: { library: store_csv, selection: "schema : meminfo", flush: "5s", path: "/one" }
        plugins: [[meminfo, "2s", "50ms"]]
        schema: other
        config: "{ schema : SCHEMA }"
        environment: "B=1"
      - { drained: null, standby: false }
last:
  - peers: 4
    port: 10002
    reconnect: "2s"
    updaters: [{ interval: "1s", mode: pull, sets: [[meminfo, schema]] }]
    plugins: [[meminfo, "1s", "50ms"]]
    schema: other
    config: "'instance=x schema=SCHEMA'"
  - { drained: aggregator-1, standby: true }
last_maestro: NewWithCheckpoint
