judge: initial_state
version: V45
latencies: 1
first:
  - peers: 2
    port: 10003
    reconnect: "1s"
    updaters: [{ interval: "1s", offset: "0s", mode: pull, sets: [[meminfo, schema]] }]
    plugins: [[vmstat, "2s", "50ms"]]
    schema: meminfo
    config: "'schema=SCHEMA'"
  - { drained: aggregator-1, standby: false }
steps:
  - { Foreign: [sampler-1, "load name=vmstat plugin=vmstat"] }
last:
  - null
  - { drained: aggregator-1, standby: true }
last_maestro: NewWithCheckpoint
