judge: initial_state
version: V45
latencies: 85088531
first:
  -
    peers: 2
    port: 10002
    reconnect: "1s"
    updaters:
      -
        interval: "1s"
        offset: "0s"
        mode: auto
        producers: ".*-[13]-ep$"
        perm: "0750"
        sets: [[".*", inst]]
    store: { library: store_sos, selection: "regex : '^m', decomposition : /d.json", flush: "5s", path: "/two" }
    plugins: [[vmstat, "2s", "50ms"]]
    schema: meminfo
    config: "'instance=x schema=SCHEMA'"
  - { drained: aggregator-2, standby: true }
steps:
  - { Foreign: [sampler-1, "env A=9"] }
  - { Foreign: [sampler-1, "advertiser_start name=adv host=agg-1 xprt=sock port=10101 reconnect=1s"] }
  - { Wait: { us: 20000 } }
last:
  -
    peers: 4
    splits_last_peer: true
    port: 10003
    reconnect: "2s"
    updaters: [{ interval: "2s", mode: push, perm: "0770", sets: [[meminfo, schema]] }]
    listener: "^node"
    plugins: [[meminfo, "2s", "50ms"]]
    schema: meminfo
    config: "'schema=SCHEMA'"
  - { drained: null, standby: true }
last_maestro: NewWithoutCheckpoint
