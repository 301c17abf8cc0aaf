judge: initial_state
version: V44
latencies: 75668894
first:
  -
    peers: 2
    port: 10003
    reconnect: "1s"
    updaters: [{ interval: "2s", offset: "0s", mode: push, producers: "node-[2-3]-ep", sets: [[".*", inst]] }]
    subscribes: true
    plugins: [[meminfo, "1s", "50ms"]]
    schema: meminfo
    config: "{ schema : SCHEMA }"
    environment: "A=2"
  - { drained: null, standby: true }
steps:
  - { Wait: { us: 20000 } }
  - { Foreign: [aggregator-1, "env A=9"] }
last:
  - null
  - { drained: aggregator-2, standby: false }
last_maestro: Same
