//! False alarms and wrong estimates.

use crate::configuration::initial_states::judge_initial_state;
use crate::failover::intervals::random::judge_two_faults;
use crate::failover::loss_estimates::crash_and_hang;
use crate::harness::replay::replay;
use crate::reporting::truth::judge_truth;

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
#[ignore = "a set that waits for its first tick is reported as not ready"]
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
#[ignore = "the estimate is too low if the aggregators return together"]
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
#[ignore = "the loss of producers that are being handed to the failed aggregator is not counted"]
fn hang_during_a_return_is_counted() {
    let [_, hang] = crash_and_hang(7);
    assert!(hang.is_close(), "{hang:?}");
}
