# ldmsd does not report the `perm` of a policy. The new store library re-creates the policy with the new value,
# and the preview names only the plugin.
# breaks: WrongPreview
judge: takeover
version: V45
variant: Peers
latencies: 36533650
origin: GeneratedFiles
earlier:
  Drawn:
    peers: 2
    port: 10002
    reconnect: "1s"
    unreported_option: "perm : '0750'"
    updaters: [{ interval: "1s", offset: "100ms", mode: auto, perm: "0770", sets: [["^node", inst], [v, schema]] }]
    store: { library: store_csv, selection: "schema : vmstat", path: "/one" }
    plugins: [[meminfo, "2s", "0s"], [meminfo, "1s", "50ms"]]
    schema: other
    config: "{ schema : SCHEMA }"
    advertises: "1s"
    environment: "B=1"
later:
  Drawn:
    peers: 4
    splits_last_peer: true
    port: 10002
    reconnect: "2s"
    rail: 1
    unreported_option: "perm : '0770'"
    updaters:
      - { interval: "2s", mode: pull, producers: ".*-[13]-ep$", perm: "0770", sets: [["^node", inst], [v, schema]] }
    store: { library: store_sos, selection: "schema : vmstat", perm: "0750", path: "/one" }
    plugins: [[vmstat, "2s", "0s"]]
    schema: other
    config: "'schema=SCHEMA'"
