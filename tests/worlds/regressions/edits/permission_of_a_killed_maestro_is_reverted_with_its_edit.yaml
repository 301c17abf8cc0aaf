judge: maestros_own_state
version: V44
latencies: 7660001
first:
  -
    peers: 4
    port: 10003
    reconnect: "2s"
    updaters: [{ interval: "1s", offset: "100ms", mode: onchange, sets: [] }]
    plugins: [[vmstat, "1s", "0s"], [meminfo, "1s", "0s"]]
    schema: meminfo
    config: "'schema=SCHEMA'"
  - { drained: null, standby: true }
steps:
  -
    RestartWithCheckpoint:
      -
        peers: 3
        port: 10002
        reconnect: "2s"
        rail: 2
        unreported_option: "perm : '0770'"
        updaters:
          - { interval: "1s", offset: "100ms", mode: onchange, sets: [[meminfo, schema]] }
          -
            interval: "2s"
            offset: "100ms"
            mode: onchange
            producers: "node-[2-3]-ep"
            perm: "0770"
            sets: []
        subscribes: true
        listener: ""
        plugins: [[vmstat, "1s", "50ms"], [vmstat, "2s", "50ms"]]
        schema: meminfo
        config: "'schema=SCHEMA'"
        advertises: "1s"
      - { drained: null, standby: true }
  - { Wait: { us: 1200000 } }
  -
    Reconfigure:
      -
        peers: 3
        splits_last_peer: true
        port: 10003
        reconnect: "2s"
        unreported_option: "perm : '0750'"
        updaters: [{ interval: "2s", mode: onchange, perm: "0770", sets: [[".*", inst]] }]
        subscribes: true
        plugins: [[meminfo, "1s", "0s"]]
        schema: meminfo
        config: "{ schema : SCHEMA }"
        environment: "B=1"
      - { drained: null, standby: true }
last:
  - null
  - { drained: null, standby: false }
last_maestro: NewWithCheckpoint
