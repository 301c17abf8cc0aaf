judge: initial_state
version: V45
latencies: 1
first:
  - peers: 3
    splits_last_peer: true
    port: 10003
    reconnect: "2s"
    updaters: [{ interval: "1s", offset: "0s", mode: push, perm: "0750", sets: [[".*", inst]] }]
    listener: ""
    plugins: [[meminfo, "1s", "50ms"], [vmstat, "1s", "0s"]]
    schema: other
    config: "'schema=SCHEMA'"
    advertises: "1s"
  - { drained: aggregator-1, standby: true }
steps:
  - Foreign:
      - aggregator-1
      - "advertiser_start name=adv-agg-1-10101 host=agg-1 xprt=sock port=10101 reconnect=1s"
last:
  - null
  - { drained: aggregator-2, standby: true }
last_maestro: NewWithoutCheckpoint
