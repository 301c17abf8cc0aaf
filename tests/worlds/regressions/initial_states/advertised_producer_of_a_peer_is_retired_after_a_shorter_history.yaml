judge: initial_state
version: V45
latencies: 1
first:
  - peers: 2
    port: 10002
    reconnect: "2s"
    rail: 1
    unreported_option: "cache_ip : true"
    updaters:
      - { interval: "1s", mode: auto, producers: ".*-[13]-ep$", perm: "0770", sets: [[meminfo, schema]] }
      - { interval: "1s", offset: "100ms", mode: pull, sets: [[meminfo, schema]] }
    listener: "^node"
    plugins: [[vmstat, "2s", "0s"]]
    schema: meminfo
    config: "'schema=SCHEMA'"
    environment: "B=1"
  - { drained: aggregator-1, standby: true }
steps:
  - { Pass: { interrupted: null } }
  - { Foreign: [sampler-1, "prdcr_listen_del name=listen"] }
  - { Foreign: [aggregator-1, "term name=vmstat"] }
  - Reconfigure:
      - peers: 4
        port: 10003
        reconnect: "2s"
        updaters:
          - { interval: "1s", offset: "100ms", mode: push, perm: "0750", sets: [] }
          - interval: "2s"
            offset: "100ms"
            mode: pull
            producers: "node-[2-3]-ep"
            perm: "0770"
            sets: [[meminfo, schema]]
        subscribes: true
        store:
          library: store_sos
          selection: "regex : '^m', decomposition : /d.json"
          perm: "0770"
          path: "/two"
        plugins: [[meminfo, "2s", "0s"]]
        schema: meminfo
        config: "{ schema : SCHEMA }"
        advertises: "3s"
        environment: "B=1"
      - { drained: null, standby: false }
  - Reconfigure:
      - peers: 2
        splits_last_peer: true
        port: 10003
        reconnect: "1s"
        unreported_option: "cache_ip : true"
        updaters:
          - interval: "1s"
            offset: "100ms"
            mode: push
            producers: ".*-[13]-ep$"
            perm: "0750"
            sets: [[meminfo, schema]]
          - interval: "2s"
            offset: "0s"
            mode: auto
            producers: "node-[2-3]-ep"
            perm: "0750"
            sets: [[".*", inst]]
        subscribes: true
        listener: ""
        plugins: [[meminfo, "1s", "50ms"], [vmstat, "1s", "0s"]]
        schema: meminfo
        config: "'schema=SCHEMA'"
        advertises: "1s"
        environment: "A=1"
      - { drained: aggregator-1, standby: false }
  - { Foreign: [sampler-1, "load name=meminfo plugin=meminfo"] }
  - { Foreign: [sampler-1, "prdcr_del name=adv"] }
  - RestartWithoutCheckpoint
  - { Foreign: [sampler-1, "prdcr_del name=node-2-ep"] }
  - { Pass: { interrupted: null } }
  - RestartWithoutCheckpoint
  - { Foreign: [aggregator-1, "prdcr_listen_add name=op-listen regex=^x"] }
last:
  - null
  - { drained: null, standby: false }
last_maestro: NewWithoutCheckpoint
