//! Changes of updaters and producers on running daemons.

use crate::configuration::initial_states::judge_initial_state;
use crate::dry_run::takeover::judge_takeover;
use crate::harness::replay::replay;

#[test]
fn new_expression_reaches_every_aggregator_that_ran_from_a_file() {
    replay(
        judge_takeover,
        r#"
        version: Main
        variant: Aliased
        latencies: 1
        origin: GeneratedFiles
        earlier: { Edited: [["200ms", "200ms, producers: [ { regex: '-[1-5]' } ]"]] }
        later: { Edited: [] }
        "#,
    );
}

#[test]
fn new_expression_reaches_every_aggregator_of_an_earlier_maestro() {
    replay(
        judge_takeover,
        r#"
        version: V44
        variant: Advertise
        latencies: 1
        origin: EarlierMaestro
        earlier: { Edited: [["200ms", "200ms, producers: [ { regex: '-[1-5]' } ]"]] }
        later: { Edited: [] }
        "#,
    );
}

#[test]
fn new_expression_reaches_every_aggregator_of_aliased_samplers() {
    replay(
        judge_takeover,
        r#"
        version: V44
        variant: Aliased
        latencies: 1
        origin: EarlierMaestro
        earlier: { Edited: [["200ms", "200ms, producers: [ { regex: '-[1-5]' } ]"]] }
        later: { Edited: [] }
        "#,
    );
}

#[test]
fn failover_after_standbys_are_disabled_loses_nothing() {
    replay(
        judge_initial_state,
        r#"
        version: V44
        latencies: 4659117
        first:
          - peers: 3
            port: 10003
            reconnect: "2s"
            updaters: [{ interval: "2s", offset: "100ms", mode: push, perm: "0750", sets: [[".*", inst]] }]
            listener: "^node"
            plugins: [[meminfo, "1s", "50ms"], [meminfo, "2s", "0s"]]
            schema: other
            config: "{ schema : SCHEMA }"
            advertises: "1s"
          - { drained: aggregator-2, standby: true }
        steps:
          - { Wait: { us: 1200000 } }
        last:
          - null
          - { drained: aggregator-1, standby: false }
        last_maestro: NewWithCheckpoint
        "#,
    );
}

#[test]
fn producer_of_a_store_is_not_stopped_during_a_boost() {
    replay(
        judge_takeover,
        r#"
        version: V44
        variant: Peers
        latencies: 1
        origin: HandWrittenFiles
        earlier:
          Drawn:
            peers: 4
            port: 10002
            reconnect: "2s"
            updaters:
              - interval: "2s"
                offset: "0s"
                mode: push
                producers: "node-[2-3]-ep"
                perm: "0770"
                sets: [["^node", inst], [v, schema]]
            store: { library: store_csv, container: c2, selection: "schema : meminfo", perm: "0770", path: "/two" }
            plugins: [[meminfo, "2s", "50ms"]]
            schema: other
            config: "'schema=SCHEMA'"
        later:
          Drawn:
            peers: 3
            splits_last_peer: true
            port: 10003
            reconnect: "1s"
            updaters:
              - { interval: "1s", offset: "0s", mode: auto, producers: ".*-[13]-ep$", perm: "0770", sets: [] }
              - { interval: "2s", offset: "0s", mode: push, perm: "0750", sets: [["^node", inst], [v, schema]] }
            subscribes: true
            plugins: [[meminfo, "1s", "50ms"], [vmstat, "1s", "0s"]]
            schema: meminfo
            config: "{ schema : SCHEMA }"
        "#,
    );
}
