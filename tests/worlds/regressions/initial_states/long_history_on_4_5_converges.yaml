judge: initial_state
version: V45
latencies: 1
first:
  - peers: 4
    port: 10003
    reconnect: "2s"
    rail: 1
    unreported_option: "perm : '0750'"
    updaters:
      - { interval: "2s", offset: "0s", mode: pull, producers: "node-[2-3]-ep", sets: [[meminfo, schema]] }
      - { interval: "2s", offset: "100ms", mode: pull, perm: "0770", sets: [] }
    subscribes: true
    plugins: [[meminfo, "1s", "50ms"], [meminfo, "1s", "50ms"]]
    schema: other
    config: "{ schema : SCHEMA }"
    environment: "A=2"
  - { drained: null, standby: false }
steps:
  - { Wait: { us: 20000 } }
  - { Wait: { us: 100 } }
  - RestartWithoutCheckpoint
  - { Foreign: [aggregator-1, "updtr_match_del name=op-updtr regex=.* match=schema"] }
  - { Wait: { us: 20000 } }
  - { Pass: { interrupted: [sampler-1, 3] } }
  - { Foreign: [sampler-1, "load name=meminfo plugin=meminfo"] }
  - { Foreign: [aggregator-1, "prdcr_listen_add name=listen"] }
  - OtherAggregatorFails
  - OtherAggregatorFails
  - { Foreign: [aggregator-1, "prdcr_subscribe regex=.* stream=op"] }
  - { Wait: { us: 1200000 } }
  - Reconfigure:
      - peers: 2
        port: 10003
        reconnect: "1s"
        rail: 1
        unreported_option: "perm : '0770'"
        updaters:
          - { interval: "2s", offset: "0s", mode: push, perm: "0750", sets: [["^node", inst], [v, schema]] }
        subscribes: true
        listener: "^node"
        store:
          library: store_sos
          container: c2
          selection: "regex : '^m', decomposition : /d.json"
          perm: "0770"
          path: "/one"
        plugins: [[vmstat, "2s", "0s"]]
        schema: meminfo
        config: "{ schema : SCHEMA }"
      - { drained: null, standby: true }
  - { Foreign: [sampler-1, "term name=csv"] }
  - { Foreign: [aggregator-1, "advertiser_del name=adv-agg-1"] }
  - { Foreign: [sampler-1, "prdcr_del name=node-1-ep"] }
  - { Foreign: [sampler-1, "prdcr_stop name=node-3-ep"] }
  - { Foreign: [sampler-1, "updtr_stop name=updtr_0"] }
  - { Pass: { interrupted: [aggregator-1, 4] } }
  - RestartWithoutCheckpoint
  - { Wait: { us: 1200000 } }
last:
  - peers: 3
    splits_last_peer: true
    port: 10003
    reconnect: "2s"
    unreported_option: "perm : '0770'"
    updaters:
      - { interval: "1s", mode: pull, perm: "0750", sets: [] }
      - { interval: "2s", offset: "0s", mode: onchange, perm: "0750", sets: [] }
    subscribes: true
    store: { library: store_sos, container: c2, selection: "schema : meminfo", flush: "5s", path: "/two" }
    plugins: [[meminfo, "1s", "50ms"]]
    schema: meminfo
    config: "'schema=SCHEMA'"
    environment: "A=2"
  - { drained: null, standby: true }
last_maestro: NewWithCheckpoint
