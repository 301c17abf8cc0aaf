# Another client disables the stream service 1.2 s after the first configuration, and maestro is replaced before it notices.
# The new maestro trusts the record of `stream_enable`. Why the count of commands does not refute it is not traced.
# breaks: WrongState
judge: initial_state
version: Main
latencies: 10966801
first:
  -
    peers: 2
    port: 10003
    reconnect: "1s"
    updaters: [{ interval: "1s", mode: push, producers: "node-[2-3]-ep", perm: "0750", sets: [[meminfo, schema]] }]
    subscribes: true
    plugins: [[vmstat, "2s", "0s"]]
    schema: other
    config: "'schema=SCHEMA'"
  - { drained: aggregator-1, standby: true }
steps:
  - { Wait: { us: 1200000 } }
  - { Foreign: [sampler-1, stream_disable] }
  - { Pass: { interrupted: [aggregator-1, 857] } }
last:
  - null
  - { drained: aggregator-1, standby: true }
last_maestro: NewWithCheckpoint
