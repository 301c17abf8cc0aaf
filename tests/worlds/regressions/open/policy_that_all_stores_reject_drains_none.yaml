# Both aggregators reject the policy. Their grace periods end 1 ms apart and a check falls between the two, so one is
# drained as the worse until the next check. The preview does not have that move.
# breaks: WrongPreview
judge: takeover
version: V44
variant: Peers
latencies: 82650615
origin: GeneratedFiles
earlier:
  Drawn:
    peers: 3
    port: 10002
    reconnect: "2s"
    updaters: [{ interval: "1s", mode: auto, sets: [[meminfo, schema]] }]
    plugins: [[vmstat, "1s", "50ms"], [vmstat, "1s", "0s"]]
    schema: other
    config: "'schema=SCHEMA'"
later:
  Drawn:
    peers: 4
    splits_last_peer: true
    port: 10002
    reconnect: "1s"
    unreported_option: "perm : '0750'"
    updaters: [{ interval: "1s", offset: "100ms", mode: onchange, sets: [[meminfo, schema]] }]
    store: { library: store_csv, selection: "schema : meminfo", path: "/one" }
    plugins: [[meminfo, "2s", "0s"], [vmstat, "1s", "50ms"]]
    schema: other
    config: "'schema=SCHEMA'"
