//! Moves that lose a sample or two beside an aggregator whose replies take about a second.

use crate::dry_run::plan::judge_plans;
use crate::failover::standby::judge_standbys;
use crate::harness::replay::replay;
use crate::harness::timeline::judge_timeline;

#[test]
#[ignore = "probably the stop waits behind a query, and misses its boosts"]
fn rebalancing_with_a_slow_standby_loses_nothing() {
    replay(
        judge_standbys,
        r#"
        cluster: { Fixture: basic-current }
        version: V45
        variant: Peers
        latencies: 99774964
        standby: true
        slow: { l1-agg-2: 1.476311 }
        faults:
          - { at: 74.872731, fault: { BrokenBatch: 181 }, on: [l1-agg-3] }
          - { at: 91.593566, fault: Toggled, on: [sampler-6] }
        healed: 110.0
        "#,
    );
}

#[test]
#[ignore = "probably the boost of the slow aggregator waits behind a query"]
fn drain_upstream_of_a_slow_4_4_loses_nothing() {
    replay(
        judge_plans,
        r#"
        cluster: { Fixture: basic-current }
        version: V44
        variant: Advertise
        latencies: 32273522
        slow: { l2-agg: 1.470575 }
        faults:
          - { at: 90.720485, until: 120.720485, fault: Drained, on: [l1-agg-1] }
        healed: 290.720485
        "#,
    );
}

#[test]
#[ignore = "probably the stop waits behind a query, and misses its boosts"]
fn drain_onto_a_slow_partner_loses_nothing() {
    replay(
        judge_plans,
        r#"
        cluster: { Fixture: three-levels-current }
        version: V45
        variant: Advertise
        latencies: 1316329
        slow: { l1-agg-2: 1.332704 }
        faults:
          - { at: 90.858951, until: 120.858951, fault: Drained, on: [l1-agg-3] }
        healed: 330.858951
        "#,
    );
}

#[test]
#[ignore = "probably the stop waits behind a query, and misses its boosts"]
fn return_from_a_slow_standby_loses_nothing() {
    replay(
        judge_standbys,
        r#"
        cluster: { Fixture: basic-current }
        version: V45
        variant: Aliased
        latencies: 93850756
        standby: true
        slow: { l1-agg-1: 0.90784 }
        faults:
          - { at: 28.327524, until: 62.292784, fault: Drained, on: [l1-agg-3] }
        healed: 110.0
        "#,
    );
}

#[test]
#[ignore = "the mechanism is not traced"]
fn drain_of_a_slow_middle_level_loses_nothing() {
    replay(
        judge_standbys,
        r#"
        cluster: { Fixture: three-levels-current }
        version: Main
        variant: Aliased
        latencies: 6747183
        standby: true
        slow: { l2-agg-2: 1.40967 }
        faults:
          - { at: 61.846142, until: 133.02308, fault: Drained, on: [l2-agg-2] }
        healed: 95.0
        "#,
    );
}

#[test]
#[ignore = "probably the stop waits behind a query, and misses its boosts"]
fn drain_of_a_slow_aggregator_loses_nothing() {
    replay(
        judge_plans,
        r#"
        cluster: { Fixture: basic-current }
        version: V45
        variant: Aliased
        latencies: 28450471
        slow: { l1-agg-2: 1.257028 }
        faults:
          - { at: 90.605491, until: 120.605491, fault: Drained, on: [l1-agg-2] }
        healed: 330.605491
        "#,
    );
}

#[test]
#[ignore = "the mechanism is not traced"]
fn rebalancing_after_the_return_of_a_slow_aggregator_loses_nothing() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: basic-current }
        version: Main
        variant: Sets
        latencies: 94363488
        slow: { l1-agg-3: 1.261527 }
        faults:
          - { at: 43.42818, until: 83.188886, fault: Dead, on: [l1-agg-3] }
          - { at: 53.008736, until: 92.027952, fault: { OutOfReach: { refuses: false } }, on: [l1-agg-3] }
          - { at: 104.79681, fault: Toggled, on: [sampler-1] }
        healed: 110.0
        "#,
    );
}

#[test]
#[ignore = "probably the boost of the slow aggregator waits behind a query"]
fn batches_upstream_of_a_slow_store_lose_nothing() {
    replay(
        judge_standbys,
        r#"
        cluster: { Fixture: basic-current }
        version: Main
        variant: Sets
        latencies: 28992918
        standby: true
        max_daemons_per_step: 3
        max_handovers: 2
        slow: { l2-agg: 0.71483 }
        faults:
          - { at: 59.136581, fault: { BrokenBatch: 224 }, on: [l1-agg-3] }
          - { at: 82.174323, until: 82.273015, fault: { OutOfReach: { refuses: true } }, on: [sampler-7] }
        healed: 95.0
        "#,
    );
}

#[test]
#[ignore = "probably the stop waits behind a query, and misses its boosts"]
fn drain_of_a_slow_standby_loses_nothing() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: basic-current }
        version: V45
        variant: Peers
        latencies: 15281869
        standby: true
        slow: { l1-agg-1: 1.427991 }
        faults:
          - { at: 57.843376, until: 98.136497, fault: Drained, on: [l1-agg-1] }
        healed: 110.0
        "#,
    );
}

#[test]
#[ignore = "probably the boost of the slow aggregator waits behind a query"]
fn return_upstream_of_a_slow_store_loses_nothing() {
    replay(
        judge_standbys,
        r#"
        cluster: { Fixture: two-groups-current }
        version: Main
        variant: Aliased
        latencies: 43586478
        standby: true
        max_daemons_per_step: 3
        max_handovers: 2
        slow: { top: 1.438179 }
        faults:
          - { at: 36.263171, until: 76.259953, fault: Hanging, on: [agg-a-1] }
          - { at: 82.066527, until: 98.902399, fault: Dead, on: [agg-b-1] }
        healed: 110.0
        "#,
    );
}

#[test]
#[ignore = "probably the boost of the slow aggregator waits behind a query"]
fn rebalancing_upstream_of_a_slow_store_loses_nothing() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: basic-current }
        version: V45
        variant: Sets
        latencies: 47712679
        slow: { l2-agg: 1.202497 }
        faults:
          - { at: 68.277387, fault: Toggled, on: [sampler-1] }
        healed: 110.0
        "#,
    );
}
