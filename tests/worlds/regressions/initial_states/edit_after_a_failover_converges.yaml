judge: initial_state
version: V44
latencies: 47464276
first:
  -
    peers: 4
    port: 10003
    reconnect: "1s"
    updaters:
      -
        interval: "2s"
        offset: "0s"
        mode: pull
        producers: ".*-[13]-ep$"
        sets: [["^node", inst], [v, schema]]
    store: { library: store_csv, selection: "schema : vmstat", flush: "10s", perm: "0770", path: "/two" }
    plugins: [[meminfo, "1s", "50ms"], [vmstat, "2s", "0s"]]
    schema: meminfo
    config: "'instance=x schema=SCHEMA'"
  - { drained: aggregator-2, standby: false }
steps: [OtherAggregatorFails]
last:
  - null
  - { drained: null, standby: false }
last_maestro: Same
