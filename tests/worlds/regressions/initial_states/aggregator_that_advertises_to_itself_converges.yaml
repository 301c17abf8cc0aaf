judge: initial_state
version: Main
latencies: 25657599
first:
  -
    peers: 4
    port: 10002
    reconnect: "1s"
    updaters: [{ interval: "1s", offset: "100ms", mode: pull, perm: "0770", sets: [[meminfo, schema]] }]
    listener: ""
    plugins: [[meminfo, "2s", "0s"]]
    schema: meminfo
    config: "'instance=x schema=SCHEMA'"
  - { drained: aggregator-1, standby: true }
steps:
  - { Foreign: [aggregator-1, "advertiser_start name=sampler-1 host=agg-1 xprt=sock port=10101 reconnect=1s"] }
  - { Wait: { us: 1200000 } }
  - { Pass: { interrupted: [aggregator-1, 642] } }
last:
  - null
  - { drained: aggregator-1, standby: true }
last_maestro: Same
