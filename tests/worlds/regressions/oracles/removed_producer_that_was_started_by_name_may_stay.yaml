judge: initial_state
version: V45
latencies: 1
first:
  - peers: 2
    port: 10003
    reconnect: "1s"
    unreported_option: "perm : '0750'"
    updaters: [{ interval: "1s", offset: "100ms", mode: onchange, sets: [[meminfo, schema]] }]
    plugins: [[vmstat, "2s", "0s"], [meminfo, "2s", "0s"]]
    schema: other
    config: "{ schema : SCHEMA }"
    environment: "A=1"
  - { drained: aggregator-2, standby: false }
steps:
  - { Wait: { us: 1200000 } }
  - OtherAggregatorFails
  - { Foreign: [aggregator-1, "prdcr_start name=node-1-ep"] }
last:
  - peers: 2
    splits_last_peer: true
    port: 10003
    reconnect: "1s"
    rail: 1
    unreported_option: "cache_ip : true"
    updaters: [{ interval: "2s", offset: "0s", mode: pull, producers: "node-[2-3]-ep", sets: [[".*", inst]] }]
    listener: "^node"
    plugins: [[meminfo, "1s", "50ms"], [vmstat, "2s", "50ms"]]
    schema: meminfo
    config: "{ schema : SCHEMA }"
    advertises: "3s"
    environment: "A=2"
  - { drained: null, standby: false }
last_maestro: NewWithCheckpoint
