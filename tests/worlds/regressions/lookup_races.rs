//! Moves in which the next level looks a metric set up on both owners.

use crate::dry_run::diff::judge_edit;
use crate::dry_run::takeover::judge_takeover;
use crate::harness::replay::replay;
use crate::harness::timeline::judge_timeline;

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

#[test]
fn race_between_two_previous_owners_loses_no_set() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: three-levels-current }
        version: Main
        variant: Aliased
        latencies: 88458165
        max_handovers: 2
        slow: { sampler-2: 0.876538, sampler-4: 1.204589 }
        faults:
          - { at: 8.407834, fault: { BrokenBatch: 182 }, on: [l1-agg-2] }
          - { at: 58.435326, fault: { BrokenBatch: 879 }, on: [l1-agg-1] }
          - { at: 68.829065, until: 70.1231, fault: Dead, on: [sampler-1] }
        healed: 95.0
        "#,
    );
}

#[test]
fn reconnection_during_a_handover_starts_no_race() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: three-levels-current }
        version: Main
        variant: Aliased
        latencies: 59752482
        faults:
          - { at: 33.214074, fault: { BrokenBatch: 977 }, on: [l1-agg-2] }
          - { at: 73.661005, until: 80.708072, fault: Hanging, on: [l1-agg-1] }
          - { at: 86.889423, until: 104.368771, fault: Dead, on: [sampler-4] }
        healed: 110.0
        "#,
    );
}

#[test]
fn second_move_waits_for_an_unreachable_store() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: three-levels-current }
        version: V45
        variant: Sets
        latencies: 48440950
        faults:
          - { at: 14.898712, until: 48.423437, fault: { OutOfReach: { refuses: false } }, on: [l3-agg] }
          - { at: 20.561821, until: 22.076931, fault: Drained, on: [l2-agg-1] }
        healed: 95.0
        "#,
    );
}

#[test]
fn leftover_waits_for_an_unreachable_store() {
    replay(
        judge_timeline,
        r#"
        cluster: Uneven
        version: Main
        variant: Sets
        latencies: 99790558
        standby: true
        by_sets: true
        faults:
          - { at: 51.054536, until: 82.894087, fault: { OutOfReach: { refuses: false } }, on: [l2-agg] }
          - { at: 69.926568, fault: { BrokenBatch: 12 }, on: [l1-agg-3] }
          - { at: 70.475702, until: 70.493977, fault: Dead, on: [l1-agg-2] }
        healed: 110.0
        "#,
    );
}
