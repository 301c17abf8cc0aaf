judge: initial_state
version: Main
latencies: 1
first:
  - peers: 2
    port: 10003
    reconnect: "1s"
    rail: 1
    updaters:
      - { interval: "2s", mode: push, producers: "node-[2-3]-ep", perm: "0770", sets: [[meminfo, schema]] }
    store:
      library: store_sos
      container: c2
      selection: "regex : '^m', decomposition : /d.json"
      flush: "10s"
      perm: "0750"
      path: "/two"
    plugins: [[meminfo, "2s", "0s"], [meminfo, "2s", "0s"]]
    schema: other
    config: "'schema=SCHEMA'"
    environment: "A=2"
  - { drained: null, standby: false }
steps:
  - { Pass: { interrupted: [sampler-1, 6] } }
  - Reconfigure:
      - peers: 3
        splits_last_peer: true
        port: 10003
        reconnect: "1s"
        unreported_option: "perm : '0770'"
        updaters:
          - { interval: "2s", mode: pull, producers: ".*-[13]-ep$", sets: [["^node", inst], [v, schema]] }
          - { interval: "1s", offset: "0s", mode: pull, perm: "0750", sets: [[meminfo, schema]] }
        plugins: [[meminfo, "2s", "50ms"]]
        schema: meminfo
        config: "'instance=x schema=SCHEMA'"
        advertises: "3s"
        environment: "B=1"
      - { drained: aggregator-1, standby: false }
  - { Wait: { us: 100 } }
  - { Foreign: [sampler-1, "prdcr_subscribe regex=.* stream=op"] }
  - { Foreign: [sampler-1, "advertiser_del name=adv-agg-1"] }
  - RestartWithCheckpoint:
      - peers: 4
        port: 10002
        reconnect: "1s"
        rail: 1
        updaters:
          - { interval: "2s", mode: onchange, producers: "node-[2-3]-ep", perm: "0770", sets: [] }
          - { interval: "1s", mode: push, perm: "0770", sets: [[".*", inst]] }
        subscribes: true
        listener: "^node"
        store: { library: store_csv, selection: "schema : vmstat", flush: "5s", perm: "0770", path: "/one" }
        plugins: [[meminfo, "1s", "50ms"]]
        schema: meminfo
        config: "'instance=x schema=SCHEMA'"
        environment: "A=1"
      - { drained: aggregator-2, standby: false }
  - { Foreign: [aggregator-1, "prdcr_listen_stop name=listen"] }
  - { Foreign: [sampler-1, "prdcr_stop name=node-2-ep"] }
  - { Foreign: [aggregator-1, "strgp_stop name=op-policy"] }
  - { RestartWithCheckpoint: [null, { drained: aggregator-2, standby: true }] }
  - { Foreign: [aggregator-1, "prdcr_listen_stop name=op-listen"] }
  - { Foreign: [aggregator-1, "strgp_prdcr_add name=policy regex=^node"] }
  - { Foreign: [aggregator-1, "prdcr_start name=adv"] }
  - { Wait: { us: 100 } }
  - { Foreign: [aggregator-1, "updtr_match_del name=updtr_1 regex=.* match=inst"] }
  - OtherAggregatorFails
  - { Foreign: [aggregator-1, "prdcr_start name=node-1-ep"] }
  - { Foreign: [aggregator-1, "strgp_del name=op-policy"] }
  - { Foreign: [aggregator-1, "term name=vmstat"] }
  - { RestartWithCheckpoint: [null, { drained: aggregator-1, standby: false }] }
  - { Foreign: [aggregator-1, "advertiser_del name=adv"] }
last:
  - peers: 4
    splits_last_peer: true
    port: 10002
    reconnect: "2s"
    rail: 2
    unreported_option: "perm : '0750'"
    updaters:
      - { interval: "2s", offset: "100ms", mode: pull, sets: [[meminfo, schema]] }
      - { interval: "2s", offset: "100ms", mode: auto, perm: "0750", sets: [] }
    subscribes: true
    listener: ""
    store:
      library: store_sos
      container: c1
      selection: "regex : '^m', decomposition : /d.json"
      flush: "10s"
      path: "/two"
    plugins: [[vmstat, "2s", "50ms"], [meminfo, "2s", "0s"]]
    schema: other
    config: "'instance=x schema=SCHEMA'"
    advertises: "1s"
    environment: "A=1"
  - { drained: null, standby: true }
last_maestro: NewWithCheckpoint
