//! The status under faults.

use crate::configuration::initial_states::judge_initial_state;
use crate::failover::intervals::exactly_once::judge_lone_events;
use crate::failover::intervals::random::judge_two_faults;
use crate::harness::replay::replay;
use crate::reporting::status::judge_status;
use crate::reporting::truth::judge_truth;
use crate::reporting::truth::steady_losses::judge_steady_loss;

#[test]
fn status_is_true_while_crashed_and_hung_daemons_stay_down() {
    replay(
        judge_status,
        r#"
        cluster: { Fixture: three-levels-current }
        version: Main
        variant: Peers
        latencies: 40344913
        faults:
          - { at: 32.872154, until: 37.872154, fault: Dead, on: [sampler-4] }
          - { at: 57.872154, fault: Dead, on: [sampler-2] }
          - { at: 90.872154, fault: Hanging, on: [l1-agg-1] }
          - { at: 106.872154, fault: Hanging, on: [sampler-4] }
          - { at: 122.872154, fault: Dead, on: [l1-agg-2] }
          - { at: 208.872154, fault: Dead, on: [l2-agg-2] }
        healed: 220.872154
        "#,
    );
}

#[test]
fn status_is_true_while_many_daemons_hang() {
    replay(
        judge_status,
        r#"
        cluster: { Fixture: three-levels-current }
        version: Main
        variant: Aliased
        latencies: 98324973
        faults:
          - { at: 29.930711, fault: Hanging, on: [sampler-1] }
          - { at: 31.930711, until: 91.930711, fault: Hanging, on: [l1-agg-3] }
          - { at: 39.930711, fault: Hanging, on: [sampler-3] }
          - { at: 52.930711, until: 93.930711, fault: Hanging, on: [l1-agg-2] }
          - { at: 78.930711, fault: Hanging, on: [l2-agg-2] }
          - { at: 124.930711, fault: Hanging, on: [l1-agg-2] }
          - { at: 178.930711, fault: Hanging, on: [l1-agg-3] }
          - { at: 191.930711, fault: Hanging, on: [l2-agg-1] }
        healed: 220.930711
        "#,
    );
}

#[test]
fn idle_job_plugin_counts_as_configured() {
    replay(
        judge_truth,
        r#"
        version: V44
        variant: Advertise
        latencies: 73498544
        three_instances: true
        background: AggregatorIsDrained
        change: { Outage: agg-2 }
        from_start: false
        jobs:
          - { on: node-6, from: 3, to: 19, tasks: 1 }
          - { on: node-3, from: 16, to: 21, tasks: 1 }
          - { on: node-2, from: 17, to: 22, tasks: 2 }
          - { on: node-5, from: 20, to: 23, tasks: 3 }
          - { on: node-6, from: 21, to: 32, tasks: 2 }
          - { on: node-3, from: 22, to: 300, tasks: 3 }
          - { on: node-4, from: 28, to: 31, tasks: 2 }
          - { on: node-5, from: 32, to: 300, tasks: 1 }
          - { on: node-1, from: 35, to: 300, tasks: 4 }
        "#,
    );
}

#[test]
fn stop_that_waits_for_a_tick_loses_no_set() {
    replay(
        judge_status,
        r#"
        cluster: { Fixture: basic-current }
        version: Main
        variant: Sets
        latencies: 18594478
        faults:
          - { at: 78.673684, until: 140.673684, fault: Dead, on: [sampler-3] }
          - { at: 88.673684, fault: Dead, on: [l1-agg-1] }
          - { at: 104.673684, fault: Dead, on: [sampler-6] }
          - { at: 112.673684, fault: Hanging, on: [l2-agg] }
          - { at: 181.673684, fault: Hanging, on: [l1-agg-3] }
          - { at: 182.673684, fault: Hanging, on: [sampler-3] }
          - { at: 198.673684, fault: Dead, on: [sampler-7] }
        healed: 220.673684
        "#,
    );
}

#[test]
fn crash_of_a_store_after_the_return_of_a_node_raises_no_false_alarm() {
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
            reconnect_s: 120
            advertises: false
        version: V45
        variant: Peers
        latencies: 90911119
        standby: true
        faults:
          - { at: 144.397788, until: 161.0129, fault: Dead, on: [node-1] }
          - { at: 162.081682, until: 164.779112, fault: Dead, on: [top-1] }
        healed: 314.779112
        "#,
    );
}

#[test]
fn outage_of_a_whole_group_is_counted() {
    replay(
        judge_truth,
        r#"
        version: Main
        variant: Peers
        latencies: 1423
        three_instances: false
        background: null
        change: { Outage: "agg-1,agg-2,agg-3" }
        from_start: false
        jobs:
          - { on: node-6, from: 3, to: 8, tasks: 1 }
          - { on: node-4, from: 5, to: 27, tasks: 2 }
          - { on: node-5, from: 16, to: 300, tasks: 1 }
          - { on: node-1, from: 18, to: 29, tasks: 4 }
          - { on: node-3, from: 26, to: 300, tasks: 2 }
          - { on: node-2, from: 27, to: 34, tasks: 3 }
          - { on: node-1, from: 30, to: 35, tasks: 4 }
          - { on: node-4, from: 33, to: 34, tasks: 1 }
        "#,
    );
}

#[test]
fn return_below_an_idle_middle_level_raises_no_alarm() {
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
            interval_us: 20000000
            reconnect_s: 20
            advertises: false
        version: V45
        variant: Sets
        latencies: 3046258
        faults:
          - { at: 610.269677, until: 702.269677, fault: Drained, on: [agg-3] }
        healed: 857.269677
        "#,
    );
}

#[test]
fn reading_in_the_middle_of_a_tick_does_not_end_a_steady_loss() {
    replay(
        judge_steady_loss,
        r#"
        version: Main
        variant: Advertise
        latencies: 84564443
        interval_s: 10
        strain: TightOffset
        jobs:
          - { on: node-1, from: 100, to: 105, tasks: 4 }
          - { on: node-5, from: 98, to: 219, tasks: 1 }
        "#,
    );
}

#[test]
fn aggregator_that_advertises_to_itself_is_no_loss() {
    replay(
        judge_initial_state,
        r#"
        version: V45
        latencies: 1
        first:
          - peers: 3
            splits_last_peer: true
            port: 10003
            reconnect: "2s"
            updaters: [{ interval: "1s", offset: "0s", mode: push, perm: "0750", sets: [[".*", inst]] }]
            listener: ""
            plugins: [[meminfo, "1s", "50ms"], [vmstat, "1s", "0s"]]
            schema: other
            config: "'schema=SCHEMA'"
            advertises: "1s"
          - { drained: aggregator-1, standby: true }
        steps:
          - Foreign:
              - aggregator-1
              - "advertiser_start name=adv-agg-1-10101 host=agg-1 xprt=sock port=10101 reconnect=1s"
        last:
          - null
          - { drained: aggregator-2, standby: true }
        last_maestro: NewWithoutCheckpoint
        "#,
    );
}

#[test]
fn loss_of_a_blocked_store_is_reported_in_time() {
    replay(
        judge_steady_loss,
        r#"
        version: Main
        variant: Sets
        latencies: 33843820
        interval_s: 20
        strain: { SlowStore: 172 }
        jobs:
          - { on: node-1, from: 123, to: 236, tasks: 4 }
          - { on: node-6, from: 13, to: 298, tasks: 3 }
        "#,
    );
}

#[test]
fn outage_of_both_stores_is_counted() {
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
            interval_us: 2000000
            reconnect_s: 1
            advertises: false
        version: V44
        variant: Advertise
        latencies: 47066771
        faults:
          - { at: 25.428863, until: 65.33736, fault: WithoutPower, on: [top-1] }
          - { at: 29.425998, until: 63.609984, fault: WithoutNetwork, on: [top-2] }
        healed: 99.33736
        "#,
    );
}

#[test]
fn two_hangs_of_a_sampler_are_no_steady_loss() {
    replay(
        judge_status,
        r#"
        cluster: { Fixture: basic-current }
        version: Main
        variant: Peers
        latencies: 93361016
        faults:
          - { at: 28.925224, until: 32.642448, fault: Hanging, on: [sampler-1] }
          - { at: 193.151524, fault: Hanging, on: [sampler-1] }
        healed: 220.0
        "#,
    );
}

#[test]
fn loss_of_a_blocked_store_ends_in_time() {
    replay(
        judge_steady_loss,
        r#"
        version: Main
        variant: Aliased
        latencies: 48108724
        interval_s: 20
        strain: { SlowStore: 162 }
        jobs: []
        "#,
    );
}
