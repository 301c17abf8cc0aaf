//! Faults in groups that are balanced by metric sets.

use crate::harness::replay::replay;
use crate::harness::timeline::judge_timeline;

#[test]
fn unreachable_and_refusing_aggregators_converge() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: sets-current }
        version: V45
        variant: Advertise
        latencies: 100003
        standby: true
        by_sets: true
        faults:
          - { at: 0.59626, until: 29.531571, fault: MaestroDown }
          - { at: 9.437086, until: 33.371865, fault: { OutOfReach: { refuses: false } }, on: [l1-agg-2] }
          - { at: 11.510273, fault: { Meddling: 419 }, on: [l1-agg-3] }
          - { at: 25.118919, until: 36.313681, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-3] }
          - { at: 39.110287, until: 77.672541, fault: { Refusing: prdcr_start_regex }, on: [l1-agg-1] }
          - { at: 63.255246, until: 74.396836, fault: Dead, on: [l1-agg-3] }
          - { at: 73.637691, until: 80.84485, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-3] }
          - { at: 87.332864, until: 92.120849, fault: { OutOfReach: { refuses: false } }, on: [l1-agg-3] }
        healed: 95.050573
        afterwards:
          - { after: 0.0, fault: Dead, on: l1-agg-1 }
          - { after: 0.502789, fault: Dead, on: l1-agg-3 }
        "#,
    );
}

#[test]
fn sampler_that_leaves_and_returns_between_crashes_converges() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: sets-current }
        version: Main
        variant: Aliased
        latencies: 100020
        by_sets: true
        faults:
          - { at: 29.263535, until: 33.737144, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-3] }
          - { at: 39.297402, until: 41.729507, fault: Dead, on: [l2-agg] }
          - { at: 70.574597, fault: Toggled, on: [sampler-3] }
          - { at: 71.707329, until: 72.753851, fault: Dead, on: [sampler-6] }
          - { at: 84.304288, fault: Toggled, on: [sampler-6] }
          - { at: 88.610185, until: 90.088952, fault: Hanging, on: [l1-agg-1] }
          - { at: 100.140163, fault: { Meddling: 92 }, on: [l2-agg] }
        healed: 110.331875
        afterwards:
          - { after: 0.0, fault: WithoutNetwork, on: l1-agg-3 }
          - { after: 0.761645, fault: Hanging, on: l1-agg-2 }
        "#,
    );
}

#[test]
fn broken_batches_on_an_unreachable_aggregator_converge() {
    replay(
        judge_timeline,
        r#"
        cluster: Uneven
        version: V45
        variant: Peers
        latencies: 9159305
        by_sets: true
        faults:
          - { at: 6.838971, until: 27.971406, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-1] }
          - { at: 14.5385, until: 16.112354, fault: { Refusing: updtr_add }, on: [l1-agg-1] }
          - { at: 28.476132, fault: { BrokenBatch: 13 }, on: [l1-agg-3] }
          - { at: 30.114452, until: 53.267898, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-3] }
          - { at: 49.760909, fault: { BrokenBatch: 13 }, on: [l1-agg-3] }
          - { at: 52.50304, until: 75.248372, fault: Hanging, on: [small-6] }
          - { at: 88.082295, until: 90.807228, fault: Dead, on: [small-5] }
        healed: 95.744827
        afterwards:
          - { after: 0.0, fault: WithoutPower, on: l1-agg-3 }
          - { after: 0.72491, fault: Dead, on: l1-agg-1 }
        "#,
    );
}

#[test]
fn restart_of_a_heavy_sampler_after_a_failover_loses_no_set() {
    replay(
        judge_timeline,
        r#"
        cluster: Uneven
        version: Main
        variant: Sets
        latencies: 33284668
        standby: true
        by_sets: true
        faults:
          - { at: 32.185791, until: 32.24312, fault: Dead, on: [l1-agg-2] }
          - { at: 33.027604, until: 45.206628, fault: Dead, on: [small-8] }
          - { at: 39.538846, until: 40.096324, fault: Dead, on: [big-1] }
          - { at: 50.338996, until: 52.388431, fault: { OutOfReach: { refuses: false } }, on: [l1-agg-1] }
          - { at: 76.731975, fault: { BrokenBatch: 13 }, on: [l1-agg-2] }
          - { at: 79.953757, until: 100.669729, fault: Hanging, on: [small-2] }
          - { at: 90.859204, fault: Dead, on: [l1-agg-3] }
          - { at: 95.212863, until: 95.517187, fault: Dead, on: [small-3] }
        healed: 110.072048
        afterwards:
          - { after: 0.0, fault: Dead, on: l1-agg-2 }
          - { after: 0.767287, fault: WithoutNetwork, on: l1-agg-3 }
        "#,
    );
}

#[test]
fn unready_producer_is_not_stopped_once_its_sets_are_ready() {
    replay(
        judge_timeline,
        r#"
        cluster: Uneven
        version: Main
        variant: Aliased
        latencies: 44989588
        standby: true
        by_sets: true
        faults:
          - { at: 33.958109, until: 41.237236, fault: { Refusing: start }, on: [l1-agg-3] }
          - { at: 61.047562, until: 62.868642, fault: { Refusing: prdcr_add }, on: [l2-agg] }
          - { at: 73.042409, fault: { SampleEvery: 2 } }
          - { at: 73.291194, until: 78.828011, fault: { Refusing: prdcr_add }, on: [l1-agg-1] }
          - { at: 79.988579, until: 90.989703, fault: MaestroDown }
          - { at: 86.109019, fault: { Refusing: prdcr_add }, on: [l1-agg-3] }
        healed: 110.460467
        afterwards:
          - { after: 0.0, fault: WithoutNetwork, on: l1-agg-3 }
          - { after: 0.96487, fault: Hanging, on: l1-agg-1 }
        "#,
    );
}

#[test]
fn crash_and_hang_during_an_outage_of_maestro_converge() {
    replay(
        judge_timeline,
        r#"
        cluster: Uneven
        version: V45
        variant: Aliased
        latencies: 51077553
        standby: true
        by_sets: true
        faults:
          - { at: 8.672513, until: 8.826749, fault: { OutOfReach: { refuses: false } }, on: [big-1] }
          - { at: 31.163977, until: 49.738249, fault: Hanging, on: [small-1] }
          - { at: 36.971383, until: 69.774196, fault: MaestroDown }
          - { at: 40.686237, until: 64.456455, fault: Dead, on: [l1-agg-1] }
          - { at: 48.111404, until: 85.586441, fault: Hanging, on: [l1-agg-2] }
          - { at: 53.612102, fault: { SampleEvery: 2 } }
          - { at: 80.904807, until: 81.508705, fault: MaestroDown }
          - { at: 86.846056, fault: { OutOfReach: { refuses: false } }, on: [l2-agg] }
        healed: 95.799111
        afterwards:
          - { after: 0.0, fault: Hanging, on: l1-agg-3 }
          - { after: 0.528169, fault: WithoutPower, on: l1-agg-1 }
        "#,
    );
}

#[test]
fn return_of_a_heavy_sampler_beside_an_unreachable_aggregator_loses_nothing() {
    replay(
        judge_timeline,
        r#"
        cluster: Uneven
        version: Main
        variant: Peers
        latencies: 34
        by_sets: true
        faults:
          - { at: 61.185334, fault: Toggled, on: [big-2] }
          - { at: 92.039341, fault: Toggled, on: [big-2] }
          - { at: 93.003872, fault: { OutOfReach: { refuses: false } }, on: [l1-agg-1] }
        healed: 110.996953
        "#,
    );
}

#[test]
fn sampler_that_wakes_during_a_handover_loses_no_set_downstream() {
    replay(
        judge_timeline,
        r#"
        cluster: Uneven
        version: V45
        variant: Peers
        latencies: 51869339
        by_sets: true
        faults:
          - { at: 31.531348, until: 46.921855, fault: Hanging, on: [big-1] }
          - { at: 39.811652, until: 41.093327, fault: Dead, on: [l1-agg-1] }
        healed: 95.0
        "#,
    );
}

#[test]
fn whole_samplers_are_swapped_for_shares() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: sets-current }
        version: V45
        variant: Peers
        latencies: 55660027
        by_sets: true
        faults:
          - { at: 78.255069, fault: Toggled, on: [sampler-3] }
          - { at: 91.525551, fault: Toggled, on: [sampler-1] }
        healed: 110.0
        "#,
    );
}

#[test]
fn unreachable_aggregators_cause_no_stop_of_a_working_producer() {
    replay(
        judge_timeline,
        r#"
        cluster: Uneven
        version: Main
        variant: Sets
        latencies: 45226312
        by_sets: true
        faults:
          - { at: 39.625944, until: 77.706779, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-3] }
          - { at: 55.727611, until: 91.738222, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-1] }
        healed: 110.580802
        "#,
    );
}
