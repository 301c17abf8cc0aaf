//! One or two faults at the intervals that sites use.

use crate::failover::intervals::exactly_once::judge_lone_events;
use crate::failover::intervals::random::judge_two_faults;
use crate::harness::replay::replay;

#[test]
fn pause_during_an_undrain_loses_nothing() {
    replay(
        judge_two_faults,
        r#"
        cluster:
          Shape:
            nodes: 4
            aggregators: 3
            tops: 2
            levels: 2
            is_auto: false
            interval_us: 20000000
            reconnect_s: 1
            advertises: false
        version: Main
        variant: Advertise
        latencies: 6
        faults:
          - { at: 73.651902, until: 108.747915, fault: Drained, on: [agg-1] }
          - { at: 110.360077, until: 131.571886, fault: Paused, on: [agg-2] }
        healed: 201.571886
        "#,
    );
}

#[test]
fn crash_of_a_store_during_an_undrain_stays_within_its_limit() {
    replay(
        judge_two_faults,
        r#"
        cluster:
          Shape:
            nodes: 4
            aggregators: 3
            tops: 2
            levels: 2
            is_auto: false
            interval_us: 1000000
            reconnect_s: 20
            advertises: false
        version: V44
        variant: Peers
        latencies: 185
        faults:
          - { at: 22.061298, until: 24.794594, fault: Drained, on: [agg-3] }
          - { at: 24.91112, until: 41.854004, fault: Dead, on: [top-2] }
        healed: 73.854004
        "#,
    );
}

#[test]
fn brief_outages_of_both_stores_stay_within_their_limits() {
    replay(
        judge_two_faults,
        r#"
        cluster:
          Shape:
            nodes: 4
            aggregators: 2
            tops: 2
            levels: 2
            is_auto: false
            interval_us: 1000000
            reconnect_s: 20
            advertises: false
        version: V45
        variant: Peers
        latencies: 265
        faults:
          - { at: 22.188318, until: 24.640343, fault: WithoutPower, on: [top-1] }
          - { at: 25.387873, until: 27.437333, fault: WithoutNetwork, on: [top-2] }
        healed: 59.437333
        "#,
    );
}

#[test]
fn pause_after_a_brief_network_loss_stays_within_its_limit() {
    replay(
        judge_two_faults,
        r#"
        cluster:
          Shape:
            nodes: 4
            aggregators: 3
            tops: 2
            levels: 2
            is_auto: false
            interval_us: 5000000
            reconnect_s: 5
            advertises: false
        version: Main
        variant: Sets
        latencies: 348
        faults:
          - { at: 32.123358, until: 34.022512, fault: WithoutNetwork, on: [agg-1] }
          - { at: 34.120593, until: 73.067857, fault: Paused, on: [agg-1] }
        healed: 113.067857
        "#,
    );
}

#[test]
fn hang_and_power_loss_on_two_levels_stay_within_their_limits() {
    replay(
        judge_two_faults,
        r#"
        cluster:
          Shape:
            nodes: 4
            aggregators: 2
            tops: 2
            levels: 2
            is_auto: false
            interval_us: 60000000
            reconnect_s: 20
            advertises: false
        version: Main
        variant: Aliased
        latencies: 375
        faults:
          - { at: 133.709942, until: 142.901178, fault: Hanging, on: [agg-2] }
          - { at: 136.268971, until: 144.091373, fault: WithoutPower, on: [top-2] }
        healed: 294.091373
        "#,
    );
}

#[test]
fn brief_hang_during_the_drain_of_a_store_stays_within_its_limit() {
    replay(
        judge_two_faults,
        r#"
        cluster:
          Shape:
            nodes: 4
            aggregators: 3
            tops: 2
            levels: 2
            is_auto: false
            interval_us: 60000000
            reconnect_s: 1
            advertises: true
        version: V44
        variant: Aliased
        latencies: 100031
        faults:
          - { at: 131.335888, until: 147.725168, fault: Drained, on: [top-2] }
          - { at: 131.335889, until: 133.902182, fault: Hanging, on: [agg-2] }
        healed: 297.725168
        "#,
    );
}

#[test]
fn reset_of_a_node_during_the_drain_of_a_store_stays_within_its_limit() {
    replay(
        judge_two_faults,
        r#"
        cluster:
          Shape:
            nodes: 4
            aggregators: 3
            tops: 2
            levels: 2
            is_auto: false
            interval_us: 60000000
            reconnect_s: 20
            advertises: true
        version: V45
        variant: Aliased
        latencies: 100087
        standby: true
        faults:
          - { at: 122.971433, until: 123.872744, fault: WithoutPower, on: [node-1] }
          - { at: 123.270103, until: 136.987577, fault: Drained, on: [top-1] }
        healed: 286.987577
        "#,
    );
}

#[test]
fn drains_with_standbys_cost_nothing() {
    replay(
        judge_lone_events,
        r#"
        cluster:
          Shape:
            nodes: 4
            aggregators: 3
            tops: 2
            levels: 2
            is_auto: false
            interval_us: 20000000
            reconnect_s: 20
            advertises: false
        version: V45
        variant: Peers
        latencies: 130
        three_instances: true
        standby: true
        faults:
          - { at: 122.006148, until: 210.006148, fault: Drained, on: [agg-3] }
          - { at: 370.396917, until: 458.396917, fault: Drained, on: [top-1] }
          - { at: 604.797863, until: 692.797863, fault: Drained, on: [agg-3] }
        healed: 807.797863
        "#,
    );
}

#[test]
fn standby_that_awaits_its_tick_raises_no_alarm() {
    replay(
        judge_lone_events,
        r#"
        cluster:
          Shape:
            nodes: 4
            aggregators: 3
            tops: 2
            levels: 2
            is_auto: false
            interval_us: 20000000
            reconnect_s: 20
            advertises: false
        version: V45
        variant: Sets
        latencies: 130
        three_instances: true
        standby: true
        faults:
          - { at: 128.591298, until: 216.591298, fault: Hanging, on: [agg-3] }
          - { at: 366.288241, until: 454.288241, fault: Dead, on: [agg-3] }
          - { at: 612.211547, until: 700.211547, fault: Dead, on: [agg-1] }
        healed: 815.211547
        "#,
    );
}

#[test]
fn hangs_and_a_drain_on_three_levels_cost_what_the_manual_promises() {
    replay(
        judge_lone_events,
        r#"
        cluster:
          Shape:
            nodes: 4
            aggregators: 3
            tops: 2
            levels: 3
            is_auto: false
            interval_us: 5000000
            reconnect_s: 1
            advertises: false
        version: V44
        variant: Peers
        latencies: 59684879
        faults:
          - { at: 41.847743, until: 69.847743, fault: Hanging, on: [top-1] }
          - { at: 115.554665, until: 143.554665, fault: Drained, on: [top-1] }
          - { at: 188.741024, until: 216.741024, fault: Hanging, on: [mid-1] }
        healed: 256.741024
        "#,
    );
}

#[test]
fn drain_at_a_short_automatic_interval_crashes_no_store() {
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
        version: Main
        variant: Aliased
        latencies: 10140342
        faults:
          - { at: 41.969022, until: 41.979022, fault: Dead, on: [node-1] }
          - { at: 116.462161, until: 129.462161, fault: Drained, on: [mid-1] }
        healed: 165.962161
        "#,
    );
}

#[test]
fn crash_below_three_levels_at_250_ms_keeps_the_loss_table() {
    replay(
        judge_lone_events,
        r#"
        cluster:
          Shape:
            nodes: 4
            aggregators: 3
            tops: 2
            levels: 3
            is_auto: false
            interval_us: 250000
            reconnect_s: 20
            advertises: false
        version: Main
        variant: Peers
        latencies: 42
        faults:
          - { at: 41.810959, until: 54.810959, fault: Drained, on: [top-2] }
          - { at: 76.605108, until: 76.615108, fault: Dead, on: [node-1] }
          - { at: 103.326744, until: 116.326744, fault: WithoutPower, on: [top-2] }
        healed: 165.826744
        "#,
    );
}

#[test]
fn pause_of_a_store_during_a_drain_loses_nothing() {
    replay(
        judge_two_faults,
        r#"
        cluster:
          Shape:
            nodes: 4
            aggregators: 3
            tops: 2
            levels: 2
            is_auto: false
            interval_us: 20000000
            reconnect_s: 1
            advertises: false
        version: V44
        variant: Advertise
        latencies: 24086606
        faults:
          - { at: 73.815536, until: 84.478267, fault: Drained, on: [agg-1] }
          - { at: 73.846767, until: 102.272888, fault: Paused, on: [top-2] }
        healed: 172.272888
        "#,
    );
}

#[test]
fn reset_of_an_idle_aggregator_leaves_no_dead_connection() {
    replay(
        judge_two_faults,
        r#"
        cluster:
          Shape:
            nodes: 4
            aggregators: 2
            tops: 2
            levels: 2
            is_auto: false
            interval_us: 1000000
            reconnect_s: 20
            advertises: false
        version: Main
        variant: Peers
        latencies: 64086465
        faults:
          - { at: 22.024403, until: 22.486517, fault: WithoutPower, on: [agg-2] }
          - { at: 25.150033, until: 26.525558, fault: WithoutPower, on: [agg-2] }
        healed: 58.525558
        "#,
    );
}

#[test]
fn handover_above_three_levels_at_250_ms_ends() {
    replay(
        judge_lone_events,
        r#"
        cluster:
          Shape:
            nodes: 4
            aggregators: 3
            tops: 2
            levels: 3
            is_auto: false
            interval_us: 250000
            reconnect_s: 1
            advertises: false
        version: V44
        variant: Peers
        latencies: 67857119
        three_instances: true
        faults:
          - { at: 41.760922, until: 54.760922, fault: Dead, on: [agg-2] }
          - { at: 76.571817, until: 89.571817, fault: Drained, on: [top-1] }
          - { at: 116.260783, until: 129.260783, fault: Hanging, on: [agg-2] }
        healed: 165.760783
        "#,
    );
}
