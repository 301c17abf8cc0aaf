//! False alarms and wrong estimates.

use crate::configuration::initial_states::judge_initial_state;
use crate::failover::intervals::random::judge_two_faults;
use crate::harness::replay::replay;
use crate::reporting::truth::steady_losses::judge_steady_loss;

#[test]
#[ignore = "the second offer of a set is reported as a name conflict that loses data"]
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
#[ignore = "the counters of a blocked aggregator are read only about every fourth interval"]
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
#[ignore = "the loss on a dead connection is counted only from when maestro finds it"]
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
