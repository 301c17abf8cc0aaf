judge: initial_state
version: V44
latencies: 25384630
first:
  -
    peers: 2
    port: 10002
    reconnect: "2s"
    updaters: [{ interval: "2s", mode: auto, producers: ".*-[13]-ep$", perm: "0770", sets: [[".*", inst]] }]
    listener: "^node"
    plugins: [[meminfo, "2s", "50ms"]]
    schema: other
    config: "'instance=x schema=SCHEMA'"
  - { drained: aggregator-1, standby: false }
steps:
  - { Wait: { us: 1200000 } }
last:
  -
    peers: 3
    port: 10002
    reconnect: "2s"
    updaters: [{ interval: "2s", mode: onchange, perm: "0750", sets: [[meminfo, schema]] }]
    subscribes: true
    listener: ""
    plugins: [[vmstat, "1s", "0s"], [meminfo, "2s", "50ms"]]
    schema: meminfo
    config: "{ schema : SCHEMA }"
    advertises: "3s"
  - { drained: aggregator-2, standby: true }
last_maestro: NewWithoutCheckpoint
