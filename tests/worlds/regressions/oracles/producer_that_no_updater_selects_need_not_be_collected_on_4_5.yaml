judge: maestros_own_state
version: V45
latencies: 1
first:
  - peers: 3
    splits_last_peer: true
    port: 10002
    reconnect: "1s"
    rail: 1
    unreported_option: "perm : '0750'"
    updaters:
      - interval: "2s"
        offset: "100ms"
        mode: pull
        producers: "node-[2-3]-ep"
        perm: "0750"
        sets: [[".*", inst]]
      - { interval: "1s", mode: onchange, producers: ".*-[13]-ep$", perm: "0750", sets: [[meminfo, schema]] }
    listener: "^node"
    plugins: [[vmstat, "2s", "0s"]]
    schema: other
    config: "{ schema : SCHEMA }"
    environment: "B=1"
  - { drained: null, standby: true }
steps:
  - Reconfigure:
      - peers: 3
        port: 10002
        reconnect: "2s"
        unreported_option: "perm : '0770'"
        updaters:
          - { interval: "2s", mode: push, producers: ".*-[13]-ep$", perm: "0770", sets: [[meminfo, schema]] }
          - { interval: "1s", mode: auto, perm: "0770", sets: [[".*", inst]] }
        subscribes: true
        plugins: [[meminfo, "2s", "50ms"]]
        schema: meminfo
        config: "'instance=x schema=SCHEMA'"
        environment: "A=1"
      - { drained: aggregator-1, standby: false }
  - { Pass: { interrupted: [aggregator-1, 15] } }
  - Reconfigure:
      - peers: 2
        port: 10003
        reconnect: "2s"
        rail: 2
        unreported_option: "cache_ip : true"
        updaters:
          - interval: "2s"
            offset: "0s"
            mode: onchange
            producers: ".*-[13]-ep$"
            sets: [["^node", inst], [v, schema]]
        listener: "^node"
        store:
          library: store_sos
          container: c2
          selection: "schema : vmstat"
          flush: "5s"
          perm: "0770"
          path: "/two"
        plugins: [[vmstat, "2s", "0s"], [meminfo, "2s", "0s"]]
        schema: meminfo
        config: "{ schema : SCHEMA }"
        environment: "A=2"
      - { drained: aggregator-2, standby: true }
  - Reconfigure:
      - peers: 4
        splits_last_peer: true
        port: 10003
        reconnect: "1s"
        unreported_option: "cache_ip : true"
        updaters:
          - { interval: "2s", offset: "100ms", mode: pull, producers: ".*-[13]-ep$", sets: [[".*", inst]] }
        plugins: [[meminfo, "2s", "50ms"]]
        schema: other
        config: "{ schema : SCHEMA }"
        advertises: "1s"
        environment: "A=2"
      - { drained: aggregator-2, standby: true }
  - { Pass: { interrupted: [aggregator-1, 10] } }
  - { Wait: { us: 1200000 } }
  - { Pass: { interrupted: null } }
  - { DaemonRestarts: aggregator-1 }
  - { Pass: { interrupted: null } }
last:
  - peers: 3
    splits_last_peer: true
    port: 10002
    reconnect: "1s"
    rail: 1
    updaters:
      - { interval: "1s", offset: "100ms", mode: push, perm: "0750", sets: [] }
      - { interval: "1s", mode: pull, sets: [[meminfo, schema]] }
    subscribes: true
    plugins: [[vmstat, "2s", "0s"], [vmstat, "2s", "50ms"]]
    schema: other
    config: "'instance=x schema=SCHEMA'"
    environment: "A=1"
  - { drained: aggregator-1, standby: true }
last_maestro: Same
