//! The start and the end of `SAMPLES_MISSED`.

use crate::harness::replay::replay;
use crate::harness::timeline::judge_timeline;
use crate::reporting::truth::steady_losses::judge_steady_loss;

#[test]
fn three_brief_hangs_are_no_steady_loss() {
    replay(
        judge_timeline,
        r#"
        cluster: Uneven
        version: V45
        variant: Advertise
        latencies: 60188951
        by_sets: true
        faults:
          - { at: 7.454975, until: 8.884752, fault: Hanging, on: [l1-agg-1] }
          - { at: 38.809961, until: 39.800567, fault: Hanging, on: [l1-agg-2] }
          - { at: 89.381583, until: 128.020305, fault: Hanging, on: [small-1] }
        healed: 95.0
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
        latencies: 84347860
        interval_s: 20
        strain: { SlowStore: 153 }
        jobs: []
        "#,
    );
}
