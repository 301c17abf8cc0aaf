judge: maestros_own_state
version: Main
latencies: 1
first:
  - peers: 4
    splits_last_peer: true
    port: 10003
    reconnect: "1s"
    rail: 1
    unreported_option: "cache_ip : true"
    updaters:
      - interval: "1s"
        offset: "0s"
        mode: auto
        producers: "node-[2-3]-ep"
        sets: [["^node", inst], [v, schema]]
      - interval: "1s"
        offset: "0s"
        mode: onchange
        producers: "node-[2-3]-ep"
        sets: [["^node", inst], [v, schema]]
    listener: ""
    store:
      library: store_csv
      container: c2
      selection: "regex : '^m', decomposition : /d.json"
      perm: "0770"
      path: "/one"
    plugins: [[meminfo, "1s", "0s"], [meminfo, "1s", "0s"]]
    schema: other
    config: "{ schema : SCHEMA }"
    environment: "A=2"
  - { drained: null, standby: false }
steps:
  - { Pass: { interrupted: [aggregator-1, 6] } }
  - { Pass: { interrupted: null } }
  - { Pass: { interrupted: [aggregator-1, 3] } }
  - { Pass: { interrupted: null } }
last:
  - peers: 2
    port: 10002
    reconnect: "1s"
    rail: 2
    unreported_option: "cache_ip : true"
    updaters: [{ interval: "2s", mode: pull, perm: "0750", sets: [[meminfo, schema]] }]
    listener: "^node"
    store:
      library: store_csv
      container: c2
      selection: "schema : vmstat"
      flush: "10s"
      perm: "0750"
      path: "/two"
    plugins: [[meminfo, "2s", "0s"], [vmstat, "1s", "0s"]]
    schema: meminfo
    config: "'schema=SCHEMA'"
    advertises: "3s"
    environment: "A=1"
  - { drained: aggregator-1, standby: true }
last_maestro: Same
