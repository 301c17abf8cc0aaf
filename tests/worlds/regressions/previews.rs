//! Predictions of `diff --live`.

use crate::dry_run::takeover::judge_takeover;
use crate::harness::replay::replay;

#[test]
fn preview_of_a_change_to_advertising_names_all_ended_data() {
    replay(
        judge_takeover,
        r#"
        version: V44
        variant: Peers
        latencies: 33947424
        origin: EarlierMaestro
        earlier:
          Drawn:
            peers: 4
            port: 10003
            reconnect: "2s"
            updaters: [{ interval: "2s", offset: "0s", mode: pull, perm: "0750", sets: [] }]
            plugins: [[vmstat, "1s", "50ms"], [meminfo, "2s", "0s"]]
            schema: other
            config: "'schema=SCHEMA'"
        later:
          Drawn:
            peers: 4
            port: 10002
            reconnect: "1s"
            updaters:
              - { interval: "2s", offset: "100ms", mode: auto, producers: ".*-[13]-ep$", perm: "0770", sets: [] }
            listener: ""
            plugins: [[meminfo, "1s", "0s"]]
            schema: other
            config: "'instance=x schema=SCHEMA'"
            advertises: "3s"
        "#,
    );
}

#[test]
fn former_peer_leaves_the_updater_of_the_operator() {
    replay(
        judge_takeover,
        r#"
        version: V44
        variant: Peers
        latencies: 31341443
        origin: HandWrittenFiles
        earlier:
          Drawn:
            peers: 4
            splits_last_peer: true
            port: 10003
            reconnect: "2s"
            updaters: [{ interval: "2s", offset: "0s", mode: onchange, perm: "0750", sets: [] }]
            plugins: [[vmstat, "1s", "50ms"], [meminfo, "2s", "50ms"]]
            schema: meminfo
            config: "{ schema : SCHEMA }"
        later:
          Drawn:
            peers: 4
            port: 10002
            reconnect: "1s"
            updaters: [{ interval: "1s", offset: "100ms", mode: pull, sets: [["^node", inst], [v, schema]] }]
            listener: "^node"
            plugins: [[vmstat, "2s", "50ms"]]
            schema: meminfo
            config: "'schema=SCHEMA'"
            advertises: "3s"
        "#,
    );
}
