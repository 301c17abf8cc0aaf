//! Failovers that come late, or cost more than the manual promises.

use crate::configuration::initial_states::judge_initial_state;
use crate::failover::intervals::exactly_once::judge_lone_events;
use crate::failover::intervals::random::judge_two_faults;
use crate::harness::replay::replay;
use crate::harness::timeline::judge_timeline;

#[test]
#[ignore = "the mechanism is not traced"]
fn brief_power_loss_between_two_ticks_loses_nothing() {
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
            advertises: true
        version: Main
        variant: Peers
        latencies: 44710197
        faults:
          - { at: 41.556922, until: 42.602379, fault: WithoutPower, on: [agg-2] }
        healed: 106.094686
        "#,
    );
}

#[test]
#[ignore = "without a new connection, the partition counts as slowness"]
fn brief_partition_does_not_delay_the_next_failover() {
    replay(
        judge_timeline,
        r#"
        cluster: { Generated: [12, 4, 2] }
        version: Main
        variant: Aliased
        latencies: 55894593
        standby: true
        faults:
          - { at: 68.628431, until: 75.7006, fault: { OutOfReach: { refuses: false } }, on: [l2-agg-1, l2-agg-2] }
          - { at: 103.416191, until: 158.594559, fault: WithoutNetwork, on: [l2-agg-2] }
        healed: 125.0
        "#,
    );
}

#[test]
#[ignore = "for 45 s, a hang counts as slowness"]
fn power_loss_soon_after_a_hang_costs_no_more() {
    replay(
        judge_lone_events,
        r#"
        cluster:
          Shape:
            nodes: 4
            aggregators: 3
            tops: 2
            levels: 1
            is_auto: false
            interval_us: 250000
            reconnect_s: 20
            advertises: false
        version: V44
        variant: Peers
        latencies: 36336146
        faults:
          - { at: 76.590105, until: 89.590105, fault: Hanging, on: [top-1] }
          - { at: 116.397418, until: 129.397418, fault: WithoutPower, on: [top-1] }
        healed: 178.897418
        "#,
    );
}

#[test]
#[ignore = "the mechanism is not traced"]
fn aggregator_that_advertises_to_itself_is_taken_over() {
    replay(
        judge_initial_state,
        r#"
        version: Main
        latencies: 25657599
        first:
          -
            peers: 4
            port: 10002
            reconnect: "1s"
            updaters: [{ interval: "1s", offset: "100ms", mode: pull, perm: "0770", sets: [[meminfo, schema]] }]
            listener: ""
            plugins: [[meminfo, "2s", "0s"]]
            schema: meminfo
            config: "'instance=x schema=SCHEMA'"
          - { drained: aggregator-1, standby: true }
        steps:
          - { Foreign: [aggregator-1, "advertiser_start name=sampler-1 host=agg-1 xprt=sock port=10101 reconnect=1s"] }
          - { Wait: { us: 1200000 } }
          - { Pass: { interrupted: [aggregator-1, 642] } }
        last:
          - null
          - { drained: aggregator-1, standby: true }
        last_maestro: Same
        "#,
    );
}

#[test]
#[ignore = "a sample from before the hang counts as a proof of life"]
fn slow_tick_downstream_does_not_delay_a_failover() {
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
        version: V45
        variant: Peers
        latencies: 87280078
        costs:
          top-1:
            lookup_us: 530409
            fetch_us: 701739
            store_us: 2195474
            deletion_us: 7267
            listing_us: 50397
            entry_us: 0
            match_ns: 0
        faults:
          - { at: 297.855102, until: 604.461458, fault: Hanging, on: [agg-1] }
        healed: 784.461458
        "#,
    );
}
