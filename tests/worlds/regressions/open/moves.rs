//! Handovers and failovers that lose rows, or stop a producer without need.

use crate::dry_run::plan::judge_plans;
use crate::failover::intervals::exactly_once::judge_lone_events;
use crate::failover::intervals::recovery;
use crate::failover::standby::judge_standbys;
use crate::harness::replay::replay;
use crate::harness::timeline::judge_timeline;
use crate::harness::variants::{Variant, in_each};
use crate::regressions::instances::{crashes_above_a_slow_store, lookup_race_on_a_slow_aggregator};

#[test]
#[ignore = "the temporary updater of a slow downstream aggregator comes too late"]
pub(crate) fn drain_upstream_of_a_slow_aggregator_loses_nothing() {
    replay(
        judge_plans,
        r#"
        cluster: { Generated: [24, 5, 2] }
        version: Main
        variant: Sets
        latencies: 47300205
        slow: { l2-agg-2: 1.039236 }
        faults:
          - { at: 90.370708, until: 120.370708, fault: Drained, on: [l1-agg-4] }
        healed: 290.370708
        "#,
    );
}

#[test]
#[ignore = "after a failover from a running aggregator, maestro disconnects a working path"]
fn crash_beside_an_unreachable_aggregator_causes_no_stop_of_a_working_producer() {
    replay(
        judge_timeline,
        r#"
        cluster: Uneven
        version: V45
        variant: Peers
        latencies: 1
        by_sets: true
        faults:
          - { at: 20.854, until: 59.949849, fault: Dead, on: [l1-agg-3] }
          - { at: 46.258181, until: 80.959772, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-1] }
        healed: 95.356637
        "#,
    );
}

#[test]
#[ignore = "it costs five, if the new owner hangs before the downstream aggregator has fetched from it"]
pub(crate) fn hang_at_the_end_of_a_handover_costs_four_samples() {
    in_each(&Variant::ALL, recovery::hang_at_the_end_of_a_handover);
}

#[test]
#[ignore = "the standby may have looked the sets up on both owners, so maestro disconnects it from the previous one"]
pub(crate) fn takeover_by_a_standby_during_a_handover_stops_no_working_producer() {
    replay(
        judge_standbys,
        r#"
        cluster: { Generated: [24, 5, 2] }
        version: Main
        variant: Advertise
        latencies: 67908909
        standby: true
        max_handovers: 2
        faults:
          - { at: 4.168139, fault: { SampleEvery: 1 } }
          - { at: 9.973071, until: 36.776518, fault: Drained, on: [l1-agg-5] }
          - { at: 10.758285, until: 21.351027, fault: { Refusing: updtr_add }, on: [l1-agg-2] }
          - { at: 31.698795, fault: { BrokenBatch: 2 }, on: [l1-agg-1] }
          - { at: 51.313463, until: 76.699287, fault: Dead, on: [l2-agg-2] }
          - { at: 77.56655, until: 79.01245, fault: Dead, on: [l2-agg-1] }
        healed: 95.400382
        afterwards:
          - { after: 0.0, fault: WithoutPower, on: l1-agg-1 }
          - { after: 0.008144, fault: Dead, on: l1-agg-5 }
          - { after: 0.397433, fault: Hanging, on: l2-agg-1 }
        "#,
    );
}

#[test]
#[ignore = "the disconnection that protects a handover lasts for three exchanges with the slow aggregator"]
pub(crate) fn reconnection_of_a_slow_aggregator_costs_two_samples() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: basic-current }
        version: Main
        variant: Advertise
        latencies: 0
        slow: { l1-agg-1: 0.155586, l1-agg-3: 0.418568, l2-agg: 1.229986 }
        faults:
          - { at: 33.929028, until: 35.208646, fault: { Refusing: updtr_start }, on: [l1-agg-3] }
          - { at: 51.062885, fault: { BrokenBatch: 947 }, on: [l1-agg-2] }
          - { at: 74.031308, until: 75.117638, fault: { OutOfReach: { refuses: true } }, on: [sampler-4] }
          - { at: 77.420111, until: 79.275645, fault: MaestroDown }
          - { at: 82.570033, fault: Toggled, on: [sampler-3] }
        healed: 95.0
        "#,
    );
}

#[test]
#[ignore = "retries of a refused `updtr_del` delay the probes that show a slow aggregator's stuck fetch"]
fn hang_above_a_slow_store_is_repaired_in_time() {
    judge_timeline(&crashes_above_a_slow_store(196)).assert_passes();
}

#[test]
#[ignore = "the last handover costs a sample; the mechanism is not traced"]
fn handover_above_a_slow_aggregator_loses_nothing() {
    judge_timeline(&lookup_race_on_a_slow_aggregator(8_263_831)).assert_passes();
}

#[test]
#[ignore = "the mechanism is not traced"]
fn broken_connection_between_two_drains_costs_nothing_more() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: two-groups-current }
        version: V44
        variant: Sets
        latencies: 86906717
        faults:
          - { at: 20.12124, until: 68.809074, fault: Drained, on: [agg-a-1] }
          - { at: 46.731964, until: 127.689329, fault: Drained, on: [agg-a-2] }
          - { at: 64.424954, fault: { BrokenBatch: 413 }, on: [agg-a-1] }
        healed: 110.0
        "#,
    );
}

#[test]
#[ignore = "the mechanism is not traced"]
fn return_of_a_store_with_auto_updaters_at_250_ms_loses_nothing() {
    replay(
        judge_lone_events,
        r#"
        cluster:
          Shape:
            nodes: 4
            aggregators: 3
            tops: 2
            levels: 3
            is_auto: true
            interval_us: 250000
            reconnect_s: 1
            advertises: false
        version: V45
        variant: Advertise
        latencies: 60592183
        faults:
          - { at: 63.677227, until: 76.677227, fault: Drained, on: [top-2] }
        healed: 140.008684
        "#,
    );
}

#[test]
#[ignore = "the next level connects to the replaced aggregator while that has leftovers"]
fn return_upstream_of_a_connecting_4_4_loses_nothing() {
    replay(
        judge_timeline,
        r#"
        cluster: { StaggeredFixture: three-levels-current }
        version: V44
        variant: Peers
        latencies: 61822661
        faults:
          - { at: 34.705286, until: 51.426404, fault: WithoutNetwork, on: [l1-agg-1] }
          - { at: 36.190924, until: 90.456392, fault: WithoutNetwork, on: [l2-agg-1] }
        healed: 125.0
        "#,
    );
}
