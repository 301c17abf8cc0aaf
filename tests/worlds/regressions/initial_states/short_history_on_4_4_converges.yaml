judge: initial_state
version: V44
latencies: 1
first:
  - peers: 2
    port: 10003
    reconnect: "2s"
    unreported_option: "perm : '0750'"
    updaters: [{ interval: "1s", mode: pull, producers: "node-[2-3]-ep", sets: [["^node", inst], [v, schema]] }]
    subscribes: true
    plugins: [[meminfo, "2s", "0s"], [meminfo, "2s", "0s"]]
    schema: meminfo
    config: "'instance=x schema=SCHEMA'"
    advertises: "1s"
    environment: "B=1"
  - { drained: null, standby: false }
steps:
  - { Foreign: [aggregator-1, "updtr_stop name=updtr_0.1"] }
  - { RestartWithCheckpoint: [null, { drained: null, standby: false }] }
  - { Wait: { us: 1200000 } }
  - Reconfigure:
      - peers: 3
        port: 10003
        reconnect: "2s"
        updaters:
          - interval: "1s"
            offset: "0s"
            mode: onchange
            producers: ".*-[13]-ep$"
            sets: [["^node", inst], [v, schema]]
        store:
          library: store_sos
          container: c2
          selection: "regex : '^m', decomposition : /d.json"
          perm: "0770"
          path: "/two"
        plugins: [[meminfo, "2s", "50ms"]]
        schema: meminfo
        config: "{ schema : SCHEMA }"
        advertises: "1s"
        environment: "A=2"
      - { drained: null, standby: true }
  - { Pass: { interrupted: [aggregator-1, 10] } }
  - { Foreign: [aggregator-1, "prdcr_listen_del name=listen"] }
  - { Foreign: [aggregator-1, "strgp_add name=op-policy plugin=store_csv container=op schema=meminfo"] }
  - { Foreign: [aggregator-1, "prdcr_subscribe regex=.* stream=op"] }
  - { Wait: { us: 100 } }
last:
  - null
  - { drained: aggregator-1, standby: false }
last_maestro: Same
