//! False alarms and wrong estimates.

use crate::harness::replay::replay;
use crate::harness::timeline::judge_timeline;
use crate::reporting::truth::judge_truth;
use crate::reporting::truth::steady_losses::judge_steady_loss;

#[test]
#[ignore = "the boosts of the move restart the readings"]
fn early_fetches_are_reported_in_time_beside_a_move() {
    replay(
        judge_steady_loss,
        r#"
        version: V45
        variant: Sets
        latencies: 75471782
        interval_s: 10
        strain: TightOffset
        jobs:
          - { on: node-1, from: 1, to: 133, tasks: 1 }
          - { on: node-2, from: 82, to: 108, tasks: 2 }
          - { on: node-4, from: 28, to: 146, tasks: 4 }
          - { on: node-5, from: 91, to: 317, tasks: 2 }
          - { on: node-6, from: 9, to: 31, tasks: 1 }
          - { on: node-6, from: 36, to: 98, tasks: 2 }
        "#,
    );
}

#[test]
#[ignore = "the mechanism is not traced"]
fn slow_aggregator_raises_no_command_ineffective() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: three-levels-current }
        version: V45
        variant: Aliased
        latencies: 43607446
        slow: { l1-agg-2: 0.530094, l2-agg-1: 1.197378 }
        faults:
          - { at: 29.39296, until: 29.46455, fault: Dead, on: [l1-agg-2] }
          - { at: 52.651948, fault: Toggled, on: [sampler-2] }
          - { at: 54.051154, until: 86.797113, fault: Dead, on: [l1-agg-2] }
        healed: 95.0
        "#,
    );
}

#[test]
#[ignore = "the mechanism is not traced"]
fn outage_of_two_levels_is_counted_in_full() {
    replay(
        judge_truth,
        r#"
        version: V44
        variant: Sets
        latencies: 94990277
        three_instances: false
        background: NodesAreOff
        change: { Outage: "agg-1,top" }
        from_start: false
        interval_s: 10
        keeps_maestro: false
        remedy: RestartStore
        jobs: []
        "#,
    );
}

#[test]
#[ignore = "its counters can be read only between its ticks"]
fn blocked_store_is_reported_in_time() {
    replay(
        judge_steady_loss,
        r#"
        version: V45
        variant: Aliased
        latencies: 53018143
        interval_s: 10
        strain: { SlowStore: 149 }
        jobs:
          - { on: node-1, from: 21, to: 78, tasks: 4 }
          - { on: node-2, from: 59, to: 236, tasks: 3 }
          - { on: node-3, from: 67, to: 261, tasks: 2 }
          - { on: node-6, from: 75, to: 119, tasks: 4 }
        "#,
    );
}
