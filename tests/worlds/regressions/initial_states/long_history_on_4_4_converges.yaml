judge: initial_state
version: V44
latencies: 1
first:
  - peers: 3
    splits_last_peer: true
    port: 10002
    reconnect: "2s"
    updaters: [{ interval: "1s", offset: "0s", mode: pull, producers: ".*-[13]-ep$", perm: "0770", sets: [] }]
    subscribes: true
    plugins: [[meminfo, "1s", "50ms"], [meminfo, "1s", "0s"]]
    schema: other
    config: "{ schema : SCHEMA }"
    advertises: "1s"
    environment: "A=2"
  - { drained: aggregator-1, standby: false }
steps:
  - Reconfigure:
      - peers: 4
        splits_last_peer: true
        port: 10002
        reconnect: "2s"
        unreported_option: "perm : '0770'"
        updaters: [{ interval: "2s", mode: auto, perm: "0750", sets: [[".*", inst]] }]
        subscribes: true
        listener: ""
        store:
          library: store_sos
          container: c1
          selection: "regex : '^m', decomposition : /d.json"
          flush: "10s"
          path: "/two"
        plugins: [[meminfo, "1s", "0s"], [vmstat, "1s", "0s"]]
        schema: meminfo
        config: "'schema=SCHEMA'"
        environment: "A=1"
      - { drained: aggregator-1, standby: true }
  - { DaemonRestarts: aggregator-1 }
  - { Foreign: [sampler-1, "updtr_match_del name=updtr_0_aggregator-1 regex=.* match=inst"] }
  - { RestartWithCheckpoint: [null, { drained: null, standby: true }] }
  - { Foreign: [sampler-1, "load name=op-plugin plugin=meminfo"] }
  - { Wait: { us: 1200000 } }
  - { RestartWithCheckpoint: [null, { drained: null, standby: false }] }
  - OtherAggregatorFails
  - { Foreign: [aggregator-1, "updtr_stop name=updtr_0.1"] }
  - { Wait: { us: 20000 } }
  - { Foreign: [sampler-1, "prdcr_del name=node-3-ep"] }
  - { Pass: { interrupted: [aggregator-1, 10] } }
  - { Foreign: [sampler-1, "prdcr_listen_add name=op-listen regex=^x"] }
last:
  - null
  - { drained: null, standby: true }
last_maestro: Same
