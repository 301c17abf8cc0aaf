//! Failovers that come late, or cost more than the manual promises.

use crate::failover::intervals::random::judge_two_faults;
use crate::failover::standby::judge_standbys;
use crate::harness::replay::replay;
use crate::harness::timeline::judge_timeline;

#[test]
#[ignore = "the mechanism is not traced"]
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
#[ignore = "the mechanism is not traced"]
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
#[ignore = "the mechanism is not traced"]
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
#[ignore = "the failover is 0.2 s late; the mechanism is not traced"]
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
#[ignore = "the mechanism is not traced"]
fn failover_beside_drains_starts_at_once() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: three-levels-current }
        version: Main
        variant: Peers
        latencies: 97823679
        three_instances: true
        standby: true
        max_daemons_per_step: 3
        max_handovers: 2
        faults:
          - { at: 8.072562, until: 90.987519, fault: Drained, on: [l1-agg-2] }
          - { at: 29.020083, until: 65.069987, fault: { OutOfReach: { refuses: false } }, on: [sampler-1] }
          - { at: 34.18951, fault: { BrokenBatch: 675 }, on: [l2-agg-2] }
          - { at: 37.996862, until: 121.22767, fault: Drained, on: [l1-agg-3] }
          - { at: 50.327332, fault: { SampleEvery: 1 } }
          - { at: 69.050293, until: 137.2918, fault: Drained, on: [l2-agg-2] }
          - { at: 73.928245, until: 75.459534, fault: Hanging, on: [l1-agg-1] }
          - { at: 81.235626, until: 81.695101, fault: { OutOfReach: { refuses: true } }, on: [l2-agg-1] }
        healed: 95.0
        "#,
    );
}

#[test]
#[ignore = "the mechanism is not traced"]
fn standby_takes_over_at_once_during_the_start() {
    replay(
        judge_standbys,
        r#"
        cluster: { Fixture: three-levels-current }
        version: V44
        variant: Advertise
        latencies: 27601697
        standby: true
        slow: { l1-agg-2: 0.900961 }
        faults:
          - { at: 1.680862, until: 37.75201, fault: Dead, on: [l2-agg-1] }
        healed: 95.0
        "#,
    );
}
