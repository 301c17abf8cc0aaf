//! When a silent aggregator counts as failed, and what its return costs.

use crate::failover::intervals::exactly_once::judge_lone_events;
use crate::failover::intervals::random::judge_two_faults;
use crate::harness::replay::replay;
use crate::harness::timeline::judge_timeline;
use crate::reporting::status::judge_status;

#[test]
fn return_of_an_aggregator_while_maestro_is_cut_off_loses_nothing() {
    replay(
        judge_timeline,
        r#"
        cluster: { Generated: [12, 4, 2] }
        version: V44
        variant: Advertise
        latencies: 60751595
        three_instances: true
        faults:
          - { at: 63.240425, until: 120.350748, fault: WithoutNetwork, on: [l1-agg-3] }
          -
            at: 104.345026
            until: 153.057508
            fault: { OutOfReach: { refuses: false } }
            on: [l1-agg-1, l1-agg-2, l1-agg-3, l1-agg-4, l2-agg-1, l2-agg-2]
        healed: 125.0
        "#,
    );
}

#[test]
fn hang_of_a_store_beside_a_slow_one_loses_nothing() {
    replay(
        judge_timeline,
        r#"
        cluster:
          Shape:
            nodes: 6
            aggregators: 3
            tops: 2
            levels: 2
            is_auto: false
            interval_us: 60000000
            reconnect_s: 1
            advertises: false
        version: V44
        variant: Sets
        latencies: 22139066
        costs:
          top-2:
            lookup_us: 769220
            fetch_us: 672254
            store_us: 46506
            deletion_us: 614118
            listing_us: 70856
            entry_us: 0
            match_ns: 0
        faults:
          - { at: 282.20079, until: 639.74789, fault: Hanging, on: [top-1] }
        healed: 819.74789
        "#,
    );
}

#[test]
fn return_of_a_store_after_a_hang_of_its_partner_loses_nothing() {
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
            interval_us: 250000
            reconnect_s: 20
            advertises: true
        version: V45
        variant: Peers
        latencies: 33534592
        standby: true
        faults:
          - { at: 21.385398, until: 55.595429, fault: WithoutPower, on: [top-2] }
          - { at: 21.43684, until: 28.736948, fault: Hanging, on: [top-1] }
        healed: 86.095429
        "#,
    );
}

#[test]
fn slow_store_does_not_delay_a_failover() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: two-groups-current }
        version: V44
        variant: Peers
        latencies: 54400982
        three_instances: true
        slow: { top: 1.427747 }
        faults: []
        healed: 95.0
        afterwards:
          - { after: 0.242234, fault: Hanging, on: agg-a-2 }
          - { after: 0.180898, fault: WithoutPower, on: agg-b-1 }
        "#,
    );
}

#[test]
fn second_hang_of_a_store_costs_no_more_than_the_first() {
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
            interval_us: 250000
            reconnect_s: 20
            advertises: false
        version: V44
        variant: Advertise
        latencies: 18774401
        faults:
          - { at: 41.810103, until: 54.810103, fault: Hanging, on: [top-2] }
          - { at: 116.414001, until: 129.414001, fault: Hanging, on: [top-2] }
        healed: 165.914001
        "#,
    );
}

#[test]
fn auto_updaters_do_not_delay_a_failover() {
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
            interval_us: 60000000
            reconnect_s: 20
            advertises: false
        version: Main
        variant: Advertise
        latencies: 51464328
        faults:
          - { at: 519.913476, until: 771.913476, fault: WithoutPower, on: [agg-3] }
        healed: 2768.528375
        "#,
    );
}

#[test]
fn slow_listing_does_not_confirm_a_tick() {
    replay(
        judge_timeline,
        r#"
        cluster:
          Shape:
            nodes: 6
            aggregators: 3
            tops: 2
            levels: 2
            is_auto: false
            interval_us: 20000000
            reconnect_s: 1
            advertises: false
        version: Main
        variant: Peers
        latencies: 70913919
        costs:
          top-1:
            lookup_us: 137324
            fetch_us: 205148
            store_us: 203099
            deletion_us: 34451
            listing_us: 55541
            entry_us: 0
            match_ns: 0
        faults: []
        healed: 289.989023
        "#,
    );
}

#[test]
fn restart_of_the_partner_does_not_delay_a_failover() {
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
            interval_us: 10000000
            reconnect_s: 20
            advertises: false
        version: Main
        variant: Aliased
        latencies: 82024557
        faults:
          - { at: 41.466737, until: 71.01585, fault: WithoutNetwork, on: [top-1] }
          - { at: 44.88215, until: 47.318614, fault: Dead, on: [top-2] }
        healed: 121.01585
        "#,
    );
}

#[test]
fn return_of_an_aggregator_that_hung_at_the_start_loses_nothing() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: three-levels-current }
        version: V44
        variant: Sets
        latencies: 77370929
        faults:
          - { at: 0.404038, until: 27.173439, fault: Hanging, on: [l2-agg-1] }
        healed: 95.249332
        "#,
    );
}

#[test]
fn owner_that_was_unreachable_gets_time_for_its_takeover() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: two-groups-current }
        version: V45
        variant: Peers
        latencies: 42457474
        three_instances: true
        standby: true
        slow: { alpha-3: 1.381052, beta-1: 0.48214, beta-3: 0.496948 }
        faults:
          - { at: 16.191317, until: 31.492643, fault: Hanging, on: [alpha-4] }
          - { at: 25.707626, until: 25.743594, fault: { Peer: { Stop: { instance: 1, resigns: false } } } }
          - { at: 38.494309, until: 68.870863, fault: { OutOfReach: { refuses: false } }, on: [agg-b-2] }
          - { at: 40.72982, until: 67.030486, fault: Dead, on: [agg-b-1] }
        healed: 110.0
        "#,
    );
}

#[test]
fn drain_upstream_of_a_hung_aggregator_deadlocks_nothing() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: three-levels-current }
        version: Main
        variant: Peers
        latencies: 11236776
        faults:
          - { at: 85.111316, until: 117.174663, fault: Hanging, on: [l2-agg-1] }
          - { at: 101.823585, until: 147.91985, fault: Drained, on: [l1-agg-1] }
        healed: 110.0
        "#,
    );
}

#[test]
fn handover_lets_a_woken_store_catch_up() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: two-groups-current }
        version: Main
        variant: Sets
        latencies: 39614199
        faults:
          - { at: 15.947617, until: 22.441761, fault: Drained, on: [agg-a-2] }
          - { at: 25.31676, until: 26.704102, fault: Hanging, on: [top] }
        healed: 110.0
        "#,
    );
}

#[test]
fn boost_is_deleted_soon_after_its_hung_source_returns() {
    replay(
        judge_status,
        r#"
        cluster: { Fixture: three-levels-current }
        version: V45
        variant: Sets
        latencies: 5960891
        faults:
          - { at: 103.370849, until: 154.587472, fault: Hanging, on: [sampler-3] }
          - { at: 106.18148, until: 131.741331, fault: Hanging, on: [sampler-4] }
          - { at: 117.409655, until: 148.41501, fault: Dead, on: [l1-agg-3] }
          - { at: 159.067715, fault: Hanging, on: [l1-agg-3] }
          - { at: 160.910837, fault: Hanging, on: [sampler-3] }
        healed: 220.0
        "#,
    );
}
