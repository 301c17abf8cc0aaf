# The new listener adds producers, which rebalances the group. The preview does not foresee that move, and the
# moved producer was fetched only by an updater that the YAML file does not have.
# breaks: WrongPreview
judge: takeover
version: V44
variant: Peers
latencies: 63460488
origin: HandWrittenFiles
earlier:
  Drawn:
    peers: 3
    port: 10003
    reconnect: "1s"
    updaters: [{ interval: "2s", offset: "0s", mode: push, sets: [[".*", inst]] }]
    plugins: [[meminfo, "1s", "50ms"], [meminfo, "1s", "50ms"]]
    schema: other
    config: "{ schema : SCHEMA }"
    advertises: "3s"
later:
  Drawn:
    peers: 3
    port: 10003
    reconnect: "1s"
    updaters:
      - { interval: "2s", offset: "100ms", mode: auto, producers: ".*-[13]-ep$", perm: "0770", sets: [[".*", inst]] }
    listener: "^node"
    plugins: [[meminfo, "1s", "0s"], [vmstat, "2s", "0s"]]
    schema: other
    config: "{ schema : SCHEMA }"
