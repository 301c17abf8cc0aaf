//! False alarms and wrong estimates.

use crate::dry_run::diff::judge_edit;
use crate::dry_run::takeover::judge_takeover;
use crate::harness::replay::replay;
use crate::harness::timeline::judge_timeline;
use crate::reporting::truth::steady_losses::judge_steady_loss;

#[test]
#[ignore = "the mechanism is not traced"]
fn refused_restart_of_a_plugin_is_reported_only_while_it_lasts() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: basic-current }
        version: Main
        variant: Aliased
        latencies: 92105190
        three_instances: true
        faults:
          - { at: 88.002808, until: 107.064688, fault: { Refusing: start }, on: [sampler-1] }
          - { at: 103.996967, fault: { SampleEvery: 2 } }
        healed: 110.0
        "#,
    );
}

#[test]
#[ignore = "separate interruptions add up to 1%, and the advice names the offset"]
fn three_brief_hangs_are_no_steady_loss() {
    replay(
        judge_timeline,
        r#"
        cluster: Uneven
        version: V45
        variant: Advertise
        latencies: 60188951
        by_sets: true
        faults:
          - { at: 7.454975, until: 8.884752, fault: Hanging, on: [l1-agg-1] }
          - { at: 38.809961, until: 39.800567, fault: Hanging, on: [l1-agg-2] }
          - { at: 89.381583, until: 128.020305, fault: Hanging, on: [small-1] }
        healed: 95.0
        "#,
    );
}

#[test]
#[ignore = "the boosts of the move restart the readings"]
fn early_fetches_are_reported_in_time_beside_a_move() {
    replay(
        judge_steady_loss,
        r#"
        version: V45
        variant: Sets
        latencies: 75471782
        interval_s: 10
        strain: TightOffset
        jobs:
          - { on: node-1, from: 1, to: 133, tasks: 1 }
          - { on: node-2, from: 82, to: 108, tasks: 2 }
          - { on: node-4, from: 28, to: 146, tasks: 4 }
          - { on: node-5, from: 91, to: 317, tasks: 2 }
          - { on: node-6, from: 9, to: 31, tasks: 1 }
          - { on: node-6, from: 36, to: 98, tasks: 2 }
        "#,
    );
}

#[test]
#[ignore = "the mechanism is not traced"]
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
#[ignore = "the mechanism is not traced"]
fn preview_of_a_new_permission_names_the_ended_set() {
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
