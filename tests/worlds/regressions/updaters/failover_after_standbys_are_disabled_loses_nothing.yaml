judge: initial_state
version: V44
latencies: 4659117
first:
  - peers: 3
    port: 10003
    reconnect: "2s"
    updaters: [{ interval: "2s", offset: "100ms", mode: push, perm: "0750", sets: [[".*", inst]] }]
    listener: "^node"
    plugins: [[meminfo, "1s", "50ms"], [meminfo, "2s", "0s"]]
    schema: other
    config: "{ schema : SCHEMA }"
    advertises: "1s"
  - { drained: aggregator-2, standby: true }
steps:
  - { Wait: { us: 1200000 } }
last:
  - null
  - { drained: aggregator-1, standby: false }
last_maestro: NewWithCheckpoint
