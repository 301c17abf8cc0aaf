judge: initial_state
version: V45
latencies: 1
first:
  - peers: 3
    splits_last_peer: true
    port: 10003
    reconnect: "2s"
    rail: 1
    unreported_option: "perm : '0750'"
    updaters: [{ interval: "1s", mode: auto, sets: [] }]
    listener: ""
    plugins: [[meminfo, "2s", "0s"], [meminfo, "1s", "0s"]]
    schema: other
    config: "{ schema : SCHEMA }"
  - { drained: null, standby: true }
steps:
  - { RestartWithCheckpoint: [null, { drained: null, standby: true }] }
  - { Foreign: [sampler-1, "load name=net plugin=store_csv"] }
  - { Wait: { us: 100 } }
  - RestartWithoutCheckpoint
  - { Wait: { us: 100 } }
  - { Foreign: [sampler-1, "prdcr_stop name=node-2-ep"] }
  - { Wait: { us: 20000 } }
  - { Foreign: [sampler-1, "stop name=vmstat"] }
  - { Foreign: [sampler-1, "updtr_prdcr_add name=updtr_0.1 regex=node"] }
  - { Foreign: [sampler-1, "strgp_start name=policy"] }
  - { Foreign: [aggregator-1, "prdcr_start_regex regex=^node-1-ep$"] }
  - { DaemonRestarts: sampler-1 }
  - { Foreign: [sampler-1, "load name=op-plugin plugin=store_csv"] }
  - { Foreign: [sampler-1, "strgp_prdcr_add name=policy regex=^node"] }
  - { Foreign: [aggregator-1, "prdcr_listen_del name=listen"] }
  - RestartWithoutCheckpoint
last:
  - peers: 4
    splits_last_peer: true
    port: 10002
    reconnect: "1s"
    unreported_option: "cache_ip : true"
    updaters:
      - interval: "2s"
        offset: "0s"
        mode: auto
        producers: ".*-[13]-ep$"
        perm: "0770"
        sets: [["^node", inst], [v, schema]]
    subscribes: true
    listener: ""
    store: { library: store_csv, container: c2, selection: "schema : meminfo", perm: "0770", path: "/one" }
    plugins: [[meminfo, "2s", "50ms"]]
    schema: other
    config: "'instance=x schema=SCHEMA'"
    advertises: "1s"
    environment: "A=1"
  - { drained: null, standby: false }
last_maestro: NewWithoutCheckpoint
