//! Histories after which a daemon keeps a wrong state.

use crate::configuration::initial_states::judge_initial_state;
use crate::dry_run::takeover::judge_takeover;
use crate::harness::replay::replay;
use crate::reporting::truth::judge_truth;

#[test]
#[ignore = "ldmsd cannot replace the listener, and the aggregator stays a candidate for a failover"]
fn aggregator_with_a_foreign_listener_takes_over() {
    replay(
        judge_initial_state,
        r#"
        version: V44
        latencies: 86278513
        first:
          -
            peers: 4
            port: 10003
            reconnect: "1s"
            updaters: [{ interval: "2s", offset: "100ms", mode: pull, perm: "0770", sets: [[".*", inst]] }]
            plugins: [[vmstat, "1s", "50ms"], [meminfo, "1s", "50ms"]]
            schema: meminfo
            config: "'schema=SCHEMA'"
          - { drained: aggregator-2, standby: false }
        steps:
          - { Foreign: [aggregator-1, "prdcr_listen_add name=listen regex=^x"] }
        last:
          -
            peers: 3
            port: 10003
            reconnect: "1s"
            updaters: [{ interval: "1s", offset: "100ms", mode: pull, perm: "0770", sets: [[".*", inst]] }]
            listener: "^node"
            plugins: [[meminfo, "2s", "50ms"], [meminfo, "2s", "0s"]]
            schema: other
            config: "'schema=SCHEMA'"
            advertises: "1s"
          - { drained: aggregator-1, standby: false }
        last_maestro: NewWithCheckpoint
        "#,
    );
}

#[test]
#[ignore = "the policy has a name prefix there; it is not traced whether maestro or the oracle is wrong"]
fn takeover_of_a_shared_aggregator_stores_its_sets() {
    replay(
        judge_takeover,
        r#"
        version: V45
        variant: Peers
        latencies: 9210371
        origin: GeneratedFiles
        earlier:
          Drawn:
            peers: 4
            splits_last_peer: true
            port: 10002
            reconnect: "1s"
            updaters:
              - { interval: "1s", offset: "100ms", mode: push, perm: "0770", sets: [["^node", inst], [v, schema]] }
            listener: ""
            plugins: [[meminfo, "1s", "0s"], [meminfo, "2s", "50ms"]]
            schema: meminfo
            config: "'schema=SCHEMA'"
        later:
          Drawn:
            peers: 2
            port: 10002
            reconnect: "2s"
            updaters: [{ interval: "2s", mode: onchange, producers: "node-[2-3]-ep", sets: [[".*", inst]] }]
            store:
              library: store_csv
              container: c1
              selection: "regex : '^m', decomposition : /d.json"
              flush: "5s"
              path: "/two"
            plugins: [[meminfo, "1s", "0s"], [vmstat, "1s", "50ms"]]
            schema: meminfo
            config: "'schema=SCHEMA'"
            advertises: "3s"
        "#,
    );
}

#[test]
#[ignore = "the backoff delays the restart by more than five minutes"]
fn stopped_plugin_is_restarted_soon_after_its_repair() {
    replay(
        judge_truth,
        r#"
        version: V45
        variant: Peers
        latencies: 2896014
        three_instances: false
        background: NodesAreOff
        change: { PluginFails: meminfo }
        from_start: false
        interval_s: 10
        keeps_maestro: false
        remedy: RestartNodes
        jobs: []
        "#,
    );
}
