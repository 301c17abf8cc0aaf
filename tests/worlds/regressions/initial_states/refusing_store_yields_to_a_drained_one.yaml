judge: maestros_own_state
version: Main
latencies: 87294723
first:
  -
    peers: 3
    port: 10002
    reconnect: "2s"
    updaters:
      -
        interval: "1s"
        offset: "100ms"
        mode: auto
        producers: ".*-[13]-ep$"
        perm: "0750"
        sets: [["^node", inst], [v, schema]]
    plugins: [[meminfo, "1s", "50ms"], [vmstat, "2s", "0s"]]
    schema: meminfo
    config: "{ schema : SCHEMA }"
  - { drained: aggregator-1, standby: true }
steps:
  - { Pass: { interrupted: [sampler-1, 397] } }
  - { Pass: { interrupted: [sampler-1, 109] } }
  - { Pass: { interrupted: null } }
last:
  -
    peers: 2
    port: 10002
    reconnect: "2s"
    updaters: [{ interval: "2s", offset: "100ms", mode: onchange, perm: "0750", sets: [[".*", inst]] }]
    store: { library: store_sos, container: c1, selection: "schema : meminfo", perm: "0770", path: "/one" }
    plugins: [[vmstat, "2s", "0s"]]
    schema: meminfo
    config: "{ schema : SCHEMA }"
  - { drained: aggregator-2, standby: true }
last_maestro: Same
