judge: initial_state
version: Main
latencies: 70369883
first:
  -
    peers: 4
    port: 10003
    reconnect: "2s"
    updaters:
      -
        interval: "1s"
        offset: "100ms"
        mode: pull
        producers: ".*-[13]-ep$"
        perm: "0770"
        sets: [[meminfo, schema]]
    plugins: [[meminfo, "1s", "50ms"]]
    schema: other
    config: "'schema=SCHEMA'"
  - { drained: aggregator-1, standby: false }
steps:
  -
    Reconfigure:
      -
        peers: 3
        splits_last_peer: true
        port: 10003
        reconnect: "1s"
        rail: 1
        unreported_option: "perm : '0770'"
        updaters: [{ interval: "2s", mode: pull, producers: ".*-[13]-ep$", perm: "0770", sets: [] }]
        subscribes: true
        listener: "^node"
        plugins: [[vmstat, "1s", "50ms"], [vmstat, "2s", "50ms"]]
        schema: meminfo
        config: "'schema=SCHEMA'"
        environment: "A=2"
      - { drained: aggregator-2, standby: false }
  - { Pass: { interrupted: [aggregator-1, 470] } }
  -
    Reconfigure:
      -
        peers: 2
        port: 10003
        reconnect: "2s"
        rail: 1
        updaters:
          -
            interval: "2s"
            offset: "0s"
            mode: onchange
            producers: ".*-[13]-ep$"
            sets: [[meminfo, schema]]
        store: { library: store_sos, selection: "schema : vmstat", flush: "5s", path: "/one" }
        plugins: [[meminfo, "1s", "0s"]]
        schema: meminfo
        config: "'instance=x schema=SCHEMA'"
        advertises: "3s"
        environment: "A=2"
      - { drained: aggregator-2, standby: true }
  - { Pass: { interrupted: null } }
last:
  - null
  - { drained: aggregator-2, standby: false }
last_maestro: NewWithCheckpoint
