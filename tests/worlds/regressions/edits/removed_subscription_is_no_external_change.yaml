judge: maestros_own_state
version: V44
latencies: 42544391
first:
  -
    peers: 2
    port: 10002
    reconnect: "1s"
    unreported_option: "perm : '0750'"
    updaters: [{ interval: "2s", mode: push, perm: "0750", sets: [["^node", inst], [v, schema]] }]
    plugins: [[vmstat, "2s", "0s"]]
    schema: meminfo
    config: "'schema=SCHEMA'"
  - { drained: null, standby: false }
steps:
  - { Pass: { interrupted: null } }
  - { Pass: { interrupted: [aggregator-1, 696] } }
  - { Wait: { us: 1200000 } }
  -
    RestartWithCheckpoint:
      -
        peers: 4
        splits_last_peer: true
        port: 10003
        reconnect: "2s"
        unreported_option: "cache_ip : true"
        updaters:
          -
            interval: "1s"
            offset: "0s"
            mode: onchange
            producers: ".*-[13]-ep$"
            perm: "0770"
            sets: [[".*", inst]]
          -
            interval: "2s"
            offset: "100ms"
            mode: pull
            producers: "node-[2-3]-ep"
            sets: [["^node", inst], [v, schema]]
        listener: ""
        store:
          library: store_sos
          container: c2
          selection: "regex : '^m', decomposition : /d.json"
          flush: "10s"
          perm: "0750"
          path: "/one"
        plugins: [[meminfo, "1s", "0s"], [vmstat, "1s", "50ms"]]
        schema: other
        config: "{ schema : SCHEMA }"
        advertises: "1s"
      - { drained: aggregator-2, standby: true }
  - { Pass: { interrupted: [aggregator-1, 272] } }
  -
    Reconfigure:
      -
        peers: 2
        port: 10003
        reconnect: "2s"
        unreported_option: "perm : '0750'"
        updaters:
          -
            interval: "1s"
            offset: "0s"
            mode: auto
            producers: "node-[2-3]-ep"
            perm: "0770"
            sets: [[".*", inst]]
          - { interval: "2s", offset: "0s", mode: pull, sets: [["^node", inst], [v, schema]] }
        subscribes: true
        plugins: [[vmstat, "2s", "50ms"]]
        schema: meminfo
        config: "'schema=SCHEMA'"
        advertises: "3s"
      - { drained: null, standby: true }
last:
  -
    peers: 3
    port: 10003
    reconnect: "1s"
    updaters:
      - { interval: "2s", offset: "0s", mode: onchange, producers: "node-[2-3]-ep", sets: [[meminfo, schema]] }
    plugins: [[vmstat, "1s", "0s"], [vmstat, "1s", "0s"]]
    schema: other
    config: "{ schema : SCHEMA }"
    environment: "A=1"
  - { drained: null, standby: true }
last_maestro: Same
