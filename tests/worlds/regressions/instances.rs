//! Faults of three maestro instances, of etcd and of daemons.

use super::open;
use crate::harness::judgement::Rule;
use crate::harness::open_defects::tolerate;
use crate::harness::replay::replay;
use crate::harness::scenario_text::from_text;
use crate::harness::timeline::Timeline;
use crate::harness::timeline::judge_timeline;
use crate::harness::variants::Variant;

#[test]
fn blind_stopped_and_paused_instances_converge() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: basic-current }
        version: V45
        variant: Aliased
        latencies: 10
        three_instances: true
        max_daemons_per_step: 3
        faults:
          - { at: 24.1343, fault: { BrokenBatch: 0 }, on: [l1-agg-3] }
          - { at: 60.685095, until: 76.571977, fault: { Peer: { Blind: 1 } } }
          - { at: 65.969475, fault: Toggled, on: [sampler-4] }
          - { at: 68.322351, until: 73.962913, fault: { Peer: { Stop: { instance: 3, resigns: false } } } }
          - { at: 77.457701, until: 84.46057, fault: { Peer: { Stop: { instance: 2, resigns: true } } } }
          - { at: 84.067673, fault: { Peer: { Pause: 2 } } }
          - { at: 102.174342, fault: { Peer: { Stop: { instance: 1, resigns: false } } } }
        healed: 110.130878
        afterwards:
          - { after: 0.0, fault: WithoutPower, on: l1-agg-1 }
          - { after: 0.599045, fault: WithoutPower, on: l1-agg-3 }
        "#,
    );
}

#[test]
fn instances_without_etcd_beside_slow_daemons_converge() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: two-groups-current }
        version: V44
        variant: Peers
        latencies: 32
        three_instances: true
        slow: { agg-a-1: 0.239053, alpha-1: 0.203384, beta-1: 0.083144 }
        faults:
          - { at: 48.399601, until: 50.024017, fault: { Peer: EtcdDown } }
          - { at: 54.312565, until: 80.011841, fault: { Peer: { CutFromEtcd: 1 } } }
          - { at: 54.444636, fault: { BrokenBatch: 2 }, on: [agg-b-1] }
          - { at: 69.313304, until: 73.721688, fault: { OutOfReach: { refuses: true } }, on: [agg-b-1] }
          - { at: 70.728517, fault: { SampleEvery: 1 } }
          - { at: 76.443009, until: 77.685488, fault: { Peer: { CutFromEtcd: 3 } } }
          - { at: 80.476911, until: 81.483889, fault: Dead, on: [agg-b-1] }
          - { at: 89.491831, fault: { Meddling: 700 }, on: [top] }
          - { at: 90.934074, until: 93.521527, fault: { Peer: { CutFromEtcd: 3 } } }
          - { at: 92.852058, until: 101.146102, fault: { Peer: { Pause: 1 } } }
          - { at: 97.12958, until: 103.182107, fault: Dead, on: [agg-b-2] }
        healed: 110.278528
        afterwards:
          - { after: 0.0, fault: Dead, on: agg-a-1 }
          - { after: 0.33628, fault: WithoutPower, on: agg-b-2 }
        "#,
    );
}

#[test]
fn crashes_while_instances_are_paused_converge() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: two-groups-current }
        version: V44
        variant: Sets
        latencies: 35
        three_instances: true
        max_daemons_per_step: 3
        faults:
          - { at: 2.903409, until: 9.961164, fault: { Peer: EtcdDown } }
          - { at: 16.042982, until: 37.363462, fault: { Peer: { Pause: 2 } } }
          - { at: 19.71432, until: 43.654709, fault: Dead, on: [beta-2] }
          - { at: 44.065362, until: 61.898485, fault: Dead, on: [agg-b-2] }
          - { at: 58.842034, until: 80.737747, fault: { Peer: { Stop: { instance: 3, resigns: true } } } }
          - { at: 65.486676, until: 86.94322, fault: { Peer: { Pause: 3 } } }
          - { at: 72.558498, until: 82.585052, fault: { OutOfReach: { refuses: false } }, on: [agg-b-1] }
          - { at: 76.741732, until: 79.085297, fault: { Peer: { CutFromEtcd: 3 } } }
          - { at: 82.760259, until: 94.027039, fault: Dead, on: [alpha-4] }
          - { at: 84.912938, until: 87.027919, fault: Hanging, on: [agg-a-2] }
        healed: 95.757967
        afterwards:
          - { after: 0.0, fault: WithoutPower, on: agg-a-2 }
          - { after: 0.338692, fault: Hanging, on: agg-b-1 }
        "#,
    );
}

#[test]
fn leader_that_resigns_after_daemon_faults_is_replaced() {
    replay(
        judge_timeline,
        r#"
        cluster: { Generated: [12, 4, 2] }
        version: V44
        variant: Peers
        latencies: 44
        three_instances: true
        standby: true
        max_handovers: 2
        faults:
          - { at: 16.369397, until: 36.083811, fault: Dead, on: [l1-agg-2] }
          - { at: 31.319557, until: 33.320137, fault: Dead, on: [sampler-10] }
          - { at: 45.845037, until: 56.67588, fault: { Refusing: load }, on: [l1-agg-2] }
          - { at: 48.317106, until: 50.461787, fault: Hanging, on: [l1-agg-4] }
          - { at: 67.068113, fault: { Meddling: 810 }, on: [l1-agg-1] }
          - { at: 67.591331, until: 72.274724, fault: Dead, on: [l2-agg-2] }
          - { at: 92.925738, fault: { Peer: { Stop: { instance: 3, resigns: true } } } }
          - { at: 99.287322, until: 106.39459, fault: { Peer: { Blind: 1 } } }
          - { at: 104.869062, fault: { SampleEvery: 1 } }
        healed: 110.445361
        afterwards:
          - { after: 0.0, fault: Hanging, on: l1-agg-1 }
          - { after: 0.710188, fault: Hanging, on: l1-agg-3 }
          - { after: 0.616757, fault: Dead, on: l2-agg-2 }
        "#,
    );
}

pub(super) fn crashes_above_a_slow_store(latencies: u64) -> Timeline {
    let timeline = from_text(
        r#"
        cluster: { Fixture: basic-current }
        version: V45
        variant: Peers
        latencies: 196
        three_instances: true
        max_handovers: 2
        slow: { l2-agg: 1.450419, sampler-4: 1.25922, sampler-5: 0.435351 }
        faults:
          - { at: 22.666102, until: 25.333258, fault: { Peer: { Stop: { instance: 2, resigns: false } } } }
          - { at: 44.932029, until: 47.404126, fault: { Peer: EtcdDown } }
          - { at: 49.7526, until: 50.358646, fault: { Peer: { Blind: 2 } } }
          - { at: 50.490852, until: 53.404935, fault: { Peer: { Stop: { instance: 3, resigns: false } } } }
          - { at: 50.622083, until: 52.506056, fault: { Refusing: updtr_del }, on: [l1-agg-3] }
          - { at: 67.022033, until: 68.25919, fault: { OutOfReach: { refuses: true } }, on: [l2-agg] }
          - { at: 78.080841, until: 80.374211, fault: Dead, on: [l1-agg-1] }
          - { at: 81.636209, until: 84.441341, fault: { Peer: { Stop: { instance: 1, resigns: false } } } }
          - { at: 86.919206, fault: Dead, on: [l1-agg-1] }
          - { at: 104.839672, until: 106.166903, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-2] }
        healed: 110.796116
        afterwards:
          - { after: 0.0, fault: WithoutNetwork, on: l1-agg-2 }
          - { after: 0.048804, fault: Hanging, on: l1-agg-1 }
        "#,
    );
    Timeline { latencies, ..timeline }
}

#[test]
fn repeated_crashes_above_a_slow_store_converge() {
    tolerate(Rule::LostBeyondCeiling, ", 1 too many", open::moves::drain_upstream_of_a_slow_aggregator_loses_nothing);
    judge_timeline(&crashes_above_a_slow_store(20)).assert_passes();
}

#[test]
fn loss_of_the_quorum_during_edits_converges() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: three-levels-current }
        version: V44
        variant: Sets
        latencies: 100055
        three_instances: true
        max_daemons_per_step: 3
        max_handovers: 2
        faults:
          - { at: 1.117764, until: 1.735135, fault: Hanging, on: [sampler-5] }
          - { at: 32.822032, fault: { SampleEvery: 1 } }
          - { at: 36.38201, fault: { SampleEvery: 1 } }
          - { at: 52.388198, until: 66.552742, fault: { Peer: { Stop: { instance: 2, resigns: false } } } }
          - { at: 52.570567, until: 57.79646, fault: { Peer: { Stop: { instance: 3, resigns: true } } } }
          - { at: 52.584964, until: 67.260874, fault: { Peer: { CutFromEtcd: 1 } } }
          - { at: 58.113764, until: 61.030434, fault: { Refusing: start }, on: [sampler-2] }
          - { at: 60.271254, fault: { BrokenBatch: 1 }, on: [l2-agg-1] }
          - { at: 61.753316, until: 91.376763, fault: { Peer: { Stop: { instance: 2, resigns: true } } } }
          - { at: 69.263974, until: 69.277283, fault: { Peer: { Pause: 3 } } }
          - { at: 73.039815, until: 84.283351, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-2] }
          - { at: 78.328349, until: 78.782128, fault: { Peer: { CutFromEtcd: 3 } } }
          - { at: 82.130563, fault: { Meddling: 431 }, on: [l3-agg] }
        healed: 95.776663
        afterwards:
          - { after: 0.0, fault: WithoutNetwork, on: l1-agg-2 }
          - { after: 0.898282, fault: WithoutPower, on: l1-agg-3 }
          - { after: 0.550991, fault: Dead, on: l2-agg-1 }
        "#,
    );
}

/// A sampler restarts while two aggregators collect it. The storing aggregator needs 1.4 s for each response.
pub(super) fn lookup_race_on_a_slow_aggregator(latencies: u64) -> Timeline {
    let timeline = from_text(
        r#"
        cluster: { Fixture: basic-current }
        version: V45
        variant: Sets
        latencies: 8263831
        three_instances: true
        max_daemons_per_step: 3
        max_handovers: 2
        slow: { l2-agg: 1.419072, sampler-3: 0.291247 }
        faults:
          - { at: 16.947308, until: 17.40738, fault: { Peer: { Stop: { instance: 2, resigns: true } } } }
          - { at: 19.530139, until: 57.597635, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-3] }
          - { at: 30.012166, until: 30.819188, fault: Hanging, on: [l1-agg-2] }
          - { at: 30.013464, until: 31.418127, fault: Dead, on: [sampler-2] }
          - { at: 35.893166, until: 36.029512, fault: { Refusing: load }, on: [sampler-2] }
          - { at: 39.845897, fault: { BrokenBatch: 0 }, on: [l1-agg-1] }
          - { at: 40.990961, fault: { SampleEvery: 2 } }
          - { at: 59.647182, until: 62.447606, fault: { Peer: { Stop: { instance: 3, resigns: false } } } }
          - { at: 61.08374, until: 92.313701, fault: Hanging, on: [sampler-7] }
          - { at: 64.617515, until: 69.198899, fault: { Peer: { CutFromEtcd: 2 } } }
          - { at: 79.781275, fault: { Meddling: 72 }, on: [l2-agg] }
        healed: 95.305406
        afterwards:
          - { after: 0.0, fault: Dead, on: l1-agg-2 }
          - { after: 0.78281, fault: WithoutPower, on: l1-agg-3 }
        "#,
    );
    Timeline { latencies, ..timeline }
}

#[test]
fn slow_aggregator_keeps_the_sets_that_it_has_looked_up_on_two_owners() {
    let timeline = lookup_race_on_a_slow_aggregator(24);
    let world = timeline.play(|_| {});
    let disconnects = world.sent_since(0).iter().any(|line| line.starts_with("l2-agg: prdcr_stop"));
    assert!(disconnects || world.variant != Variant::Sets, "the scenario no longer leads to a race");
    timeline.finish(world).assert_passes();
}
