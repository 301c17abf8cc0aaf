//! Updaters that lack an advertised producer, so that the next failover loses its rows.

use crate::configuration::initial_states::judge_initial_state;
use crate::dry_run::takeover::judge_takeover;
use crate::harness::replay::replay;

#[test]
#[ignore = "a changed updater reaches only the aggregators that own a newly selected advertiser"]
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
#[ignore = "a changed updater reaches only the aggregators that own a newly selected advertiser"]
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
#[ignore = "a changed updater reaches only the aggregators that own a newly selected advertiser"]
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
#[ignore = "the updaters keep naming the advertised producers that their aggregator owned"]
pub(crate) fn failover_after_standbys_are_disabled_loses_nothing() {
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
