//! Moves in which the next level looks a metric set up on both owners.

use crate::dry_run::diff::judge_edit;
use crate::dry_run::takeover::judge_takeover;
use crate::harness::replay::replay;

#[test]
fn set_that_is_created_again_beside_an_older_one_survives_a_move() {
    replay(
        judge_edit,
        r#"
        variant: Sets
        latencies: 97281586
        changes:
          - [["schema: meminfo } ]", "schema: meminfo, perm: '0644' } ]"]]
          - [["{ daemons: \"agg-[1-3]\",", "{ daemons: \"agg-[1-3]\", subscribe: [ { stream: s } ],"]]
        "#,
    );
}

#[test]
fn handover_waits_for_the_reload_of_a_plugin() {
    replay(
        judge_edit,
        r#"
        variant: Peers
        latencies: 93543895
        changes:
          - [["schema: meminfo } ]", "schema: meminfo, perm: '0644' } ]"]]
          - [["agg-[1-3]", "agg-[1-2]"], ["a-[1-3]", "a-[1-2]"]]
        "#,
    );
}

#[test]
fn set_that_only_the_operator_fetches_survives_a_move() {
    replay(
        judge_takeover,
        r#"
        version: V45
        variant: Aliased
        latencies: 90393810
        origin: HandWrittenFiles
        earlier: { Edited: [] }
        later:
          Edited:
            - ["400ms", "400ms, sets: [ meminfo ]"]
            - ["hosts: \"a-[1-3]\",", "hosts: \"a-[1-3]\", drained: agg-3,"]
        "#,
    );
}
