//! Faults under `--standby`.

use super::open;
use crate::failover::standby::judge_standbys;
use crate::harness::judgement::Rule;
use crate::harness::open_defects::tolerate;
use crate::harness::replay::replay;
use crate::harness::timeline::judge_timeline;

#[test]
fn merge_keeps_the_updaters_that_fetch() {
    replay(
        judge_standbys,
        r#"
        cluster: { Fixture: two-groups-current }
        version: Main
        variant: Aliased
        latencies: 27003438
        standby: true
        max_daemons_per_step: 3
        max_handovers: 2
        slow: { agg-b-2: 0.897894, alpha-2: 1.376119, alpha-4: 0.959649 }
        faults:
          - { at: 48.0981, until: 84.317812, fault: Hanging, on: [agg-b-2] }
        healed: 110.252665
        afterwards:
          - { after: 0.0, fault: Hanging, on: agg-a-2 }
          - { after: 0.388491, fault: Dead, on: agg-b-2 }
        "#,
    );
}

#[test]
fn drains_after_a_brief_hang_converge() {
    replay(
        judge_standbys,
        r#"
        cluster: { Fixture: three-levels-current }
        version: Main
        variant: Sets
        latencies: 27918639
        standby: true
        max_daemons_per_step: 3
        max_handovers: 2
        faults:
          - { at: 13.341827, until: 13.649836, fault: Hanging, on: [l1-agg-3] }
          - { at: 23.607914, until: 73.168924, fault: Drained, on: [l1-agg-3] }
          - { at: 25.747057, until: 49.002666, fault: Drained, on: [l1-agg-3] }
          - { at: 29.974438, until: 32.533899, fault: { OutOfReach: { refuses: false } }, on: [l1-agg-1] }
          - { at: 58.00421, fault: { SampleEvery: 2 } }
          - { at: 59.10261, fault: Drained, on: [l3-agg] }
        healed: 95.295428
        afterwards:
          - { after: 0.0, fault: WithoutNetwork, on: l1-agg-1 }
          - { after: 0.314245, fault: Hanging, on: l1-agg-2 }
          - { after: 0.962689, fault: Dead, on: l2-agg-1 }
        "#,
    );
}

#[test]
fn manual_stop_between_a_crash_and_a_hang_is_reverted() {
    replay(
        judge_standbys,
        r#"
        cluster: { Generated: [12, 4, 2] }
        version: Main
        variant: Sets
        latencies: 28484106
        standby: true
        max_daemons_per_step: 3
        faults:
          - { at: 17.53785, until: 20.358125, fault: Dead, on: [l1-agg-4] }
          - { at: 27.771034, fault: { Meddling: 468 }, on: [l1-agg-1] }
          - { at: 32.876544, until: 35.599256, fault: Hanging, on: [l1-agg-3] }
          - { at: 40.080483, until: 40.230436, fault: { OutOfReach: { refuses: true } }, on: [sampler-7] }
          - { at: 42.326503, fault: Toggled, on: [sampler-9] }
          - { at: 65.832227, until: 73.949295, fault: MaestroDown }
          - { at: 85.474211, fault: { Refusing: prdcr_add }, on: [sampler-10] }
        healed: 110.640189
        afterwards:
          - { after: 0.0, fault: WithoutNetwork, on: l1-agg-3 }
          - { after: 0.809485, fault: Dead, on: l1-agg-2 }
          - { after: 0.035117, fault: Hanging, on: l2-agg-2 }
        "#,
    );
}

#[test]
fn hang_beside_a_slow_aggregator_converges() {
    replay(
        judge_standbys,
        r#"
        cluster: { Fixture: three-levels-current }
        version: Main
        variant: Sets
        latencies: 42003960
        standby: true
        slow: { l1-agg-2: 0.443165, sampler-1: 1.49987, sampler-2: 0.935653 }
        faults:
          - { at: 26.225961, until: 50.595616, fault: Hanging, on: [l1-agg-1] }
          - { at: 61.865333, until: 63.674249, fault: { OutOfReach: { refuses: false } }, on: [l2-agg-1] }
          - { at: 80.904946, fault: { Meddling: 708 }, on: [l1-agg-2] }
          - { at: 100.112983, fault: { SampleEvery: 2 } }
        healed: 110.754554
        afterwards:
          - { after: 0.0, fault: WithoutNetwork, on: l1-agg-2 }
          - { after: 0.045261, fault: Dead, on: l1-agg-3 }
          - { after: 0.233423, fault: Hanging, on: l2-agg-2 }
        "#,
    );
}

#[test]
fn crashes_of_the_whole_last_level_converge() {
    let shown_by = open::moves::takeover_by_a_standby_during_a_handover_stops_no_working_producer;
    tolerate(Rule::NeedlessStop, "agg-5-ep is stopped on l2-agg-1", shown_by);
    shown_by();
}

#[test]
fn crashes_on_two_levels_below_a_hung_store_converge() {
    replay(
        judge_standbys,
        r#"
        cluster: { Fixture: three-levels-current }
        version: V44
        variant: Peers
        latencies: 96610247
        standby: true
        max_daemons_per_step: 3
        max_handovers: 2
        slow: { l1-agg-1: 1.455806, l2-agg-1: 0.114872, sampler-4: 1.374707 }
        faults:
          - { at: 36.813964, until: 36.960199, fault: { OutOfReach: { refuses: true } }, on: [l2-agg-1] }
          - { at: 50.54922, until: 75.101386, fault: Hanging, on: [l3-agg] }
          - { at: 69.654358, until: 86.925537, fault: Dead, on: [l1-agg-2] }
          - { at: 70.365595, until: 93.409005, fault: Dead, on: [l2-agg-1] }
          - { at: 80.21308, until: 82.667161, fault: Dead, on: [sampler-6] }
        healed: 95.463884
        afterwards:
          - { after: 0.0, fault: Hanging, on: l1-agg-2 }
          - { after: 0.38475, fault: WithoutPower, on: l1-agg-1 }
          - { after: 0.167733, fault: WithoutPower, on: l2-agg-2 }
        "#,
    );
}

#[test]
fn sets_survive_a_move_upstream_of_an_unreachable_aggregator() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: three-levels-current }
        version: Main
        variant: Aliased
        latencies: 82743711
        standby: true
        max_daemons_per_step: 3
        max_handovers: 2
        faults:
          - { at: 18.037579, fault: { BrokenBatch: 5 }, on: [l1-agg-1] }
          - { at: 19.358725, fault: { SampleEvery: 2 } }
          - { at: 41.640667, until: 64.610572, fault: { OutOfReach: { refuses: true } }, on: [l2-agg-2] }
          - { at: 43.136073, until: 44.294631, fault: Hanging, on: [sampler-3] }
          - { at: 44.415374, until: 64.87834, fault: Dead, on: [l1-agg-2] }
          - { at: 57.393816, until: 58.349487, fault: MaestroDown }
          - { at: 67.711529, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-3] }
          - { at: 82.266518, fault: { Meddling: 800 }, on: [l2-agg-2] }
        healed: 95.297574
        afterwards:
          - { after: 0.0, fault: WithoutPower, on: l1-agg-2 }
          - { after: 0.541903, fault: WithoutPower, on: l1-agg-1 }
          - { after: 0.940006, fault: WithoutPower, on: l2-agg-1 }
        "#,
    );
}

#[test]
fn producer_keeps_its_updater_while_its_stop_is_refused() {
    replay(
        judge_standbys,
        r#"
        cluster: { Fixture: two-groups-current }
        version: Main
        variant: Aliased
        latencies: 52953537
        standby: true
        faults:
          - { at: 23.083992, until: 56.281313, fault: { Refusing: prdcr_stop }, on: [agg-b-2] }
          - { at: 43.021751, until: 107.948054, fault: Drained, on: [agg-b-2] }
        healed: 95.0
        "#,
    );
}
