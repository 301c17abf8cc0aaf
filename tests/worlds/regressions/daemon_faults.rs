//! Crashes, hangs, refusals and edits under one maestro.

use crate::harness::replay::replay;
use crate::harness::timeline::judge_timeline;

#[test]
fn removal_of_a_sampler_beside_a_split_one_converges() {
    replay(
        judge_timeline,
        r#"
        cluster: { Generated: [12, 4, 2] }
        version: Main
        variant: Sets
        latencies: 282
        max_daemons_per_step: 3
        faults:
          - { at: 21.301718, fault: Toggled, on: [sampler-6] }
        healed: 110.920235
        afterwards:
          - { after: 0.0, fault: WithoutNetwork, on: l1-agg-1 }
          - { after: 0.487082, fault: Dead, on: l1-agg-3 }
          - { after: 0.675612, fault: Hanging, on: l2-agg-1 }
        "#,
    );
}

#[test]
fn crashes_between_changes_of_the_interval_converge() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: three-levels-current }
        version: V44
        variant: Sets
        latencies: 410
        max_daemons_per_step: 3
        faults:
          - { at: 23.593194, until: 24.503892, fault: Dead, on: [l1-agg-3] }
          - { at: 33.711851, fault: { SampleEvery: 2 } }
          - { at: 47.486907, until: 61.039558, fault: Hanging, on: [sampler-6] }
          - { at: 65.812003, until: 68.034875, fault: { OutOfReach: { refuses: true } }, on: [l2-agg-2] }
          - { at: 83.85351, until: 84.180078, fault: Dead, on: [l1-agg-2] }
          - { at: 90.458074, fault: { SampleEvery: 2 } }
          - { at: 99.385949, fault: { OutOfReach: { refuses: false } }, on: [l2-agg-2] }
        healed: 110.880184
        afterwards:
          - { after: 0.0, fault: Hanging, on: l1-agg-1 }
          - { after: 0.745801, fault: Dead, on: l1-agg-3 }
          - { after: 0.344558, fault: WithoutNetwork, on: l2-agg-1 }
        "#,
    );
}

#[test]
fn repeated_crashes_of_a_middle_aggregator_converge() {
    replay(
        judge_timeline,
        r#"
        cluster: { Generated: [24, 5, 2] }
        version: Main
        variant: Aliased
        latencies: 477
        max_handovers: 2
        faults:
          - { at: 25.571531, until: 45.151188, fault: Dead, on: [sampler-12] }
          - { at: 50.166191, until: 78.528966, fault: Dead, on: [l2-agg-1] }
          - { at: 53.864068, until: 85.365747, fault: Dead, on: [l2-agg-1] }
          - { at: 53.912637, until: 54.449533, fault: Dead, on: [l2-agg-1] }
          - { at: 61.700766, fault: { BrokenBatch: 0 }, on: [l1-agg-4] }
          - { at: 78.278769, fault: { Refusing: updtr_add }, on: [l1-agg-3] }
        healed: 95.971292
        afterwards:
          - { after: 0.0, fault: WithoutPower, on: l1-agg-3 }
          - { after: 0.683557, fault: Hanging, on: l1-agg-4 }
          - { after: 0.354615, fault: WithoutPower, on: l2-agg-1 }
        "#,
    );
}

#[test]
fn manual_stop_after_an_outage_of_maestro_is_reverted() {
    replay(
        judge_timeline,
        r#"
        cluster: { Generated: [24, 5, 2] }
        version: V45
        variant: Sets
        latencies: 478
        max_daemons_per_step: 3
        max_handovers: 2
        faults:
          - { at: 19.008992, until: 21.658715, fault: MaestroDown }
          - { at: 33.434807, until: 34.272227, fault: Dead, on: [l1-agg-5] }
          - { at: 46.54182, fault: { Meddling: 922 }, on: [l2-agg-1] }
          - { at: 74.085922, fault: Toggled, on: [sampler-10] }
          - { at: 80.17404, until: 103.766921, fault: Dead, on: [sampler-17] }
        healed: 110.536647
        afterwards:
          - { after: 0.0, fault: WithoutPower, on: l1-agg-1 }
          - { after: 0.246324, fault: WithoutPower, on: l1-agg-5 }
          - { after: 0.495691, fault: Hanging, on: l2-agg-2 }
        "#,
    );
}

#[test]
fn broken_batch_beside_a_split_sampler_converges() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: three-levels-current }
        version: Main
        variant: Sets
        latencies: 100002
        max_daemons_per_step: 3
        faults:
          - { at: 43.012824, fault: { BrokenBatch: 0 }, on: [l1-agg-2] }
        healed: 110.599687
        afterwards:
          - { after: 0.0, fault: Hanging, on: l1-agg-3 }
          - { after: 0.67145, fault: Dead, on: l1-agg-2 }
          - { after: 0.843059, fault: Hanging, on: l2-agg-1 }
        "#,
    );
}

#[test]
fn hang_downstream_of_two_slow_aggregators_converges() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: three-levels-current }
        version: V45
        variant: Peers
        latencies: 100051
        max_daemons_per_step: 3
        slow: { l1-agg-2: 0.912885, l1-agg-3: 1.496993 }
        faults:
          - { at: 21.829965, until: 23.011354, fault: MaestroDown }
          - { at: 70.685678, until: 71.871124, fault: Dead, on: [sampler-6] }
          - { at: 75.766444, fault: Hanging, on: [l2-agg-1] }
        healed: 95.011763
        afterwards:
          - { after: 0.0, fault: Hanging, on: l1-agg-3 }
          - { after: 0.655192, fault: Dead, on: l1-agg-2 }
          - { after: 0.473076, fault: WithoutNetwork, on: l2-agg-2 }
        "#,
    );
}

/// Two temporary updaters must not look the same sets up on both paths at one tick.
#[test]
fn path_through_a_replaced_aggregator_is_not_boosted() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: two-groups-current }
        version: Main
        variant: Peers
        latencies: 1345230
        max_daemons_per_step: 3
        max_handovers: 2
        slow: { beta-5: 0.614736, top: 1.13255 }
        faults:
          - { at: 71.59997, until: 76.069728, fault: Dead, on: [agg-b-2] }
          - { at: 104.339848, fault: { SampleEvery: 1 } }
        healed: 110.769449
        afterwards:
          - { after: 0.0, fault: Dead, on: agg-a-2 }
          - { after: 0.691942, fault: Dead, on: agg-b-2 }
        "#,
    );
}

#[test]
fn new_producer_stays_on_its_first_owner_during_drains() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: three-levels-current }
        version: V45
        variant: Advertise
        latencies: 37600339
        max_daemons_per_step: 3
        slow: { l1-agg-1: 0.864654, l1-agg-3: 0.33422, sampler-1: 1.079816 }
        faults:
          - { at: 13.972349, fault: Toggled, on: [sampler-3] }
          - { at: 74.203579, until: 74.538246, fault: Dead, on: [sampler-4] }
          - { at: 75.233886, fault: Drained, on: [l3-agg] }
          - { at: 76.087656, fault: Drained, on: [l2-agg-2] }
          - { at: 76.496387, until: 87.865131, fault: Drained, on: [l3-agg] }
          - { at: 83.709972, fault: Drained, on: [l1-agg-3] }
          - { at: 86.217393, fault: MaestroDown }
        healed: 95.434406
        afterwards:
          - { after: 0.0, fault: WithoutPower, on: l1-agg-2 }
          - { after: 0.95368, fault: WithoutPower, on: l1-agg-1 }
          - { after: 0.782309, fault: Hanging, on: l2-agg-1 }
        "#,
    );
}

#[test]
fn new_producer_stays_on_its_first_owner_among_slow_aggregators() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: three-levels-current }
        version: Main
        variant: Advertise
        latencies: 91205973
        max_handovers: 2
        slow: { l1-agg-1: 0.397503, l1-agg-2: 0.835038, sampler-6: 1.212305 }
        faults:
          - { at: 2.720789, until: 36.14662, fault: { OutOfReach: { refuses: false } }, on: [l3-agg] }
        healed: 95.79161
        afterwards:
          - { after: 0.0, fault: WithoutNetwork, on: l1-agg-2 }
          - { after: 0.317609, fault: Dead, on: l1-agg-3 }
          - { after: 0.667626, fault: Hanging, on: l2-agg-1 }
        "#,
    );
}

/// The connection breaks after `updtr_add`. Without its expressions, the updater misses the advertising samplers that
/// fail over later.
#[test]
fn half_built_updater_is_completed_before_it_starts() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: basic-current }
        version: V44
        variant: Aliased
        latencies: 41230232
        slow: { l1-agg-2: 0.158979, sampler-4: 1.208714, sampler-6: 0.418211 }
        faults:
          - { at: 16.841285, until: 54.358995, fault: Hanging, on: [l2-agg] }
          - { at: 56.73049, fault: { BrokenBatch: 3 }, on: [l1-agg-3] }
          - { at: 62.861659, until: 67.911191, fault: Dead, on: [l1-agg-3] }
          - { at: 95.987651, until: 98.73836, fault: Hanging, on: [sampler-3] }
        healed: 110.464744
        afterwards:
          - { after: 0.0, fault: WithoutNetwork, on: l1-agg-3 }
          - { after: 0.547182, fault: Dead, on: l1-agg-1 }
        "#,
    );
}

#[test]
fn refused_stops_and_a_removed_sampler_converge() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: basic-current }
        version: Main
        variant: Advertise
        latencies: 44851596
        max_handovers: 2
        faults:
          - { at: 34.871796, until: 63.09744, fault: { Refusing: prdcr_stop }, on: [l2-agg] }
          - { at: 61.544899, fault: Toggled, on: [sampler-2] }
          - { at: 78.520622, fault: { Meddling: 755 }, on: [l1-agg-1] }
        healed: 110.13857
        afterwards:
          - { after: 0.0, fault: WithoutPower, on: l1-agg-3 }
          - { after: 0.229532, fault: Dead, on: l1-agg-1 }
        "#,
    );
}

#[test]
fn broken_batch_and_refusals_on_slow_aggregators_converge() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: basic-current }
        version: Main
        variant: Peers
        latencies: 51490368
        slow: { l1-agg-1: 0.19652, l1-agg-3: 0.652242, sampler-8: 0.719675 }
        faults:
          - { at: 20.802318, until: 23.743477, fault: { OutOfReach: { refuses: false } }, on: [sampler-3] }
          - { at: 25.664049, until: 27.9765, fault: Dead, on: [l1-agg-1] }
          - { at: 39.580576, fault: { BrokenBatch: 4 }, on: [l1-agg-1] }
          - { at: 57.424539, fault: Toggled, on: [sampler-4] }
          - { at: 70.802981, until: 73.025745, fault: { Refusing: updtr_del }, on: [l1-agg-3] }
          - { at: 79.472721, until: 79.836396, fault: MaestroDown }
          - { at: 97.471801, until: 99.724291, fault: Hanging, on: [l1-agg-1] }
        healed: 110.894537
        afterwards:
          - { after: 0.0, fault: Hanging, on: l1-agg-1 }
          - { after: 0.476186, fault: Hanging, on: l1-agg-3 }
        "#,
    );
}

#[test]
fn hang_and_power_loss_in_one_group_converge() {
    replay(
        judge_timeline,
        r#"
        cluster: { Generated: [12, 3, 1] }
        version: V44
        variant: Peers
        latencies: 100034
        faults:
          - { at: 34.90134, until: 85.981935, fault: Hanging, on: [l1-agg-1] }
          - { at: 63.092447, until: 119.646195, fault: WithoutPower, on: [l1-agg-2] }
        healed: 125.311989
        afterwards:
          - { after: 0.0, fault: WithoutPower, on: l1-agg-2 }
          - { after: 0.454267, fault: WithoutNetwork, on: l1-agg-3 }
        "#,
    );
}

#[test]
fn silent_hosts_and_a_partition_of_maestro_converge() {
    replay(
        judge_timeline,
        r#"
        cluster: { StaggeredFixture: three-levels-current }
        version: V44
        variant: Sets
        latencies: 100037
        faults:
          - { at: 35.553411, until: 92.903025, fault: WithoutNetwork, on: [l2-agg-2] }
          - { at: 45.00694, until: 57.510471, fault: WithoutPower, on: [sampler-5] }
          - at: 88.593959
            until: 117.505667
            fault: { OutOfReach: { refuses: false } }
            on:
              - l1-agg-1
              - l1-agg-2
              - l1-agg-3
              - l2-agg-1
              - l2-agg-2
              - l3-agg
              - sampler-1
              - sampler-2
              - sampler-3
              - sampler-4
              - sampler-5
              - sampler-6
          - { at: 110.977928, fault: WithoutNetwork, on: [l3-agg] }
        healed: 125.016782
        afterwards:
          - { after: 0.0, fault: WithoutPower, on: l1-agg-1 }
          - { after: 0.457438, fault: WithoutNetwork, on: l1-agg-2 }
          - { after: 0.033873, fault: Hanging, on: l2-agg-2 }
        "#,
    );
}

#[test]
fn failover_goes_to_aggregators_that_maestro_can_reach() {
    replay(
        judge_timeline,
        r#"
        cluster: { Generated: [12, 4, 2] }
        version: V45
        variant: Advertise
        latencies: 21329410
        faults:
          - { at: 51.767546, until: 104.340563, fault: { OutOfReach: { refuses: false } }, on: [l1-agg-1, l1-agg-2] }
          - { at: 88.709602, fault: WithoutNetwork, on: [l1-agg-4] }
        healed: 125.588503
        afterwards:
          - { after: 0.0, fault: WithoutNetwork, on: l1-agg-2 }
          - { after: 0.310773, fault: Hanging, on: l1-agg-3 }
          - { after: 0.593272, fault: Dead, on: l2-agg-2 }
        "#,
    );
}

/// A replaced aggregator gets its producers back when another one fails, and must not wait for TCP on dead connections.
#[test]
fn connections_of_a_returning_aggregator_are_probed() {
    replay(
        judge_timeline,
        r#"
        cluster: { Generated: [12, 3, 1] }
        version: V45
        variant: Peers
        latencies: 21353569
        faults:
          - { at: 41.520162, until: 100.804089, fault: WithoutNetwork, on: [l1-agg-3] }
          - { at: 77.747792, until: 99.824924, fault: Hanging, on: [l1-agg-2] }
          - { at: 100.029163, fault: WithoutNetwork, on: [l1-agg-1] }
        healed: 125.621061
        afterwards:
          - { after: 0.0, fault: WithoutNetwork, on: l1-agg-2 }
          - { after: 0.453719, fault: Dead, on: l1-agg-3 }
        "#,
    );
}

#[test]
fn late_stop_on_a_slow_aggregator_loses_no_set() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: two-groups-current }
        version: V45
        variant: Sets
        latencies: 76643794
        slow: { agg-a-2: 1.063396 }
        faults:
          - { at: 20.67112, until: 105.580941, fault: Drained, on: [agg-a-1] }
          - { at: 43.206794, until: 66.028885, fault: MaestroDown }
          - { at: 87.590458, fault: Dead, on: [top] }
        healed: 110.002237
        "#,
    );
}

#[test]
fn sampler_that_dies_before_a_handover_causes_no_deadlock() {
    replay(
        judge_timeline,
        r#"
        cluster: WithTwoTops
        version: Main
        variant: Advertise
        latencies: 25
        faults:
          - { at: 29.424502, until: 30.424502, fault: Dead, on: [node-1] }
          - { at: 30.829577, until: 31.829577, fault: Dead, on: [node-2] }
          - { at: 76.734123, until: 77.734123, fault: Dead, on: [agg-2] }
          - { at: 81.52629, until: 82.52629, fault: Dead, on: [agg-3] }
          - { at: 85.607128, fault: Dead, on: [node-1] }
        healed: 115.607128
        "#,
    );
}

#[test]
fn edit_for_an_unreachable_sampler_loses_nothing_once_it_is_reached() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: three-levels-current }
        version: V45
        variant: Advertise
        latencies: 75670102
        three_instances: true
        faults:
          - { at: 77.378815, fault: { OutOfReach: { refuses: true } }, on: [sampler-6] }
          - { at: 78.664889, fault: { SampleEvery: 1 } }
        healed: 110.656271
        "#,
    );
}
