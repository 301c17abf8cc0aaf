judge: initial_state
version: V45
latencies: 1
first:
  - peers: 2
    port: 10002
    reconnect: "2s"
    unreported_option: "cache_ip : true"
    updaters:
      - { interval: "1s", offset: "100ms", mode: pull, perm: "0750", sets: [["^node", inst], [v, schema]] }
    subscribes: true
    listener: "^node"
    plugins: [[meminfo, "2s", "50ms"]]
    schema: other
    config: "'schema=SCHEMA'"
    environment: "A=1"
  - { drained: aggregator-1, standby: true }
steps:
  - { Pass: { interrupted: null } }
  - { Foreign: [sampler-1, "updtr_match_add name=boost-7 regex=meminfo match=schema"] }
  - { Foreign: [aggregator-1, "stop name=mem"] }
  - { Foreign: [sampler-1, "updtr_prdcr_del name=updtr_0_aggregator-1 regex=.*"] }
  - { Foreign: [sampler-1, "strgp_add name=policy plugin=op-plugin container=c1 schema=meminfo"] }
  - { Foreign: [aggregator-1, "term name=net"] }
  - { Foreign: [aggregator-1, "config name=mem producer=op instance=op/mem"] }
  - Reconfigure:
      - peers: 4
        splits_last_peer: true
        port: 10003
        reconnect: "2s"
        rail: 2
        unreported_option: "perm : '0750'"
        updaters:
          - { interval: "1s", offset: "0s", mode: push, producers: "node-[2-3]-ep", sets: [[meminfo, schema]] }
        plugins: [[meminfo, "2s", "0s"], [vmstat, "1s", "50ms"]]
        schema: meminfo
        config: "'instance=x schema=SCHEMA'"
        advertises: "3s"
        environment: "A=2"
      - { drained: aggregator-1, standby: true }
  - { Foreign: [sampler-1, "stop name=net"] }
  - Reconfigure:
      - peers: 4
        splits_last_peer: true
        port: 10003
        reconnect: "1s"
        unreported_option: "perm : '0750'"
        updaters:
          - interval: "2s"
            offset: "0s"
            mode: pull
            producers: ".*-[13]-ep$"
            perm: "0750"
            sets: [[meminfo, schema]]
          - interval: "2s"
            mode: push
            producers: ".*-[13]-ep$"
            perm: "0770"
            sets: [["^node", inst], [v, schema]]
        plugins: [[meminfo, "2s", "0s"]]
        schema: meminfo
        config: "'schema=SCHEMA'"
        advertises: "3s"
      - { drained: null, standby: false }
  - Foreign:
      - aggregator-1
      - "prdcr_add name=node-3-ep host=node-2 port=10003 xprt=sock type=passive reconnect=500000"
  - { DaemonRestarts: sampler-1 }
  - { Foreign: [sampler-1, "prdcr_listen_add name=op-listen"] }
  - { Foreign: [aggregator-1, "config name=csv producer=op instance=op/csv"] }
  - { DaemonRestarts: aggregator-1 }
  - { Wait: { us: 1200000 } }
  - { Pass: { interrupted: null } }
  - { Pass: { interrupted: [sampler-1, 4] } }
  - { Foreign: [sampler-1, "prdcr_start_regex regex=^(node-1-ep|node-2-ep)$"] }
  - { Foreign: [aggregator-1, "strgp_del name=op-policy"] }
  - { Foreign: [sampler-1, "updtr_add name=updtr_0 interval=1000000 offset=100000"] }
  - { Pass: { interrupted: null } }
last:
  - peers: 4
    port: 10003
    reconnect: "1s"
    unreported_option: "perm : '0750'"
    updaters:
      - { interval: "2s", mode: pull, producers: "node-[2-3]-ep", sets: [[".*", inst]] }
      - interval: "1s"
        offset: "100ms"
        mode: push
        producers: ".*-[13]-ep$"
        sets: [["^node", inst], [v, schema]]
    subscribes: true
    listener: ""
    plugins: [[meminfo, "2s", "0s"], [vmstat, "2s", "50ms"]]
    schema: meminfo
    config: "{ schema : SCHEMA }"
  - { drained: null, standby: true }
last_maestro: Same
