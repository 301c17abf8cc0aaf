//! Tests several aggregators that stop responding at once. They may have failed, or only be unreachable from maestro.

use std::assert_matches;

use maestro::ldmsd::Verb;
use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::{TREE, generated, read, staggered_fixture};
use crate::harness::faults::{Fault, FaultKind};
use crate::harness::scenarios::{converged_world, name, running, sent};
use crate::harness::shape::{SHAPE, Shape, names};
use crate::harness::variants::{Variant, as_written, in_each, use_variants, use_versions};
use crate::harness::waiting_commands::Progress;
use crate::harness::world::{SECOND_US, World};

const GROUP: &str = "l1-agg-[1-3]";

/// Counts the producers on `l1-agg-3`, which maestro can always reach.
fn producers_on_third(world: &mut World) -> usize {
    running(world, GROUP).1.get(&name("l1-agg-3")).copied().unwrap_or_default()
}

#[test]
fn unreachable_aggregators_keep_producers_while_samples_arrive() {
    use_variants(&[Variant::Sets]);
    use_versions(&[LdmsVersion::Main]);
    let mut world = converged_world(1, generated(12, 3, 1));
    let begin_us = world.now_us();
    for aggregator in ["l1-agg-1", "l1-agg-2"] {
        world.cut(&name(aggregator), false);
    }
    for _ in 0..12 {
        world.run_for(10 * SECOND_US);
        // The first unresponsive aggregator counts as a single failure and fails over at once. Two of its four
        // producers move to `l1-agg-3`.
        assert!(producers_on_third(&mut world) <= 6, "after {} s", world.seconds());
    }
    for aggregator in ["l1-agg-1", "l1-agg-2"] {
        world.heal(&name(aggregator));
    }
    world.run_for(60 * SECOND_US);
    assert_eq!(world.faults_of_state(), [""; 0]);
    assert_eq!(world.lost_samples(begin_us), [""; 0]);
    world.assert_converges();
}

#[test]
fn hung_aggregators_fail_over_at_once_if_samples_stop_downstream() {
    use_variants(&[Variant::Advertise]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(1, generated(12, 3, 1));
    for aggregator in ["l1-agg-1", "l1-agg-2"] {
        world.hang(&name(aggregator));
    }
    world.run_for(3 * SECOND_US);
    assert_eq!(producers_on_third(&mut world), 12);
    world.assert_converges();
}

#[test]
fn hung_aggregators_fail_over_after_30_s_without_downstream_evidence() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(1, generated(12, 3, 1));
    for silent in ["l2-agg-1", "l1-agg-1", "l1-agg-2"] {
        world.hang(&name(silent));
    }
    world.run_for(20 * SECOND_US);
    assert!(producers_on_third(&mut world) < 12);
    world.run_for(20 * SECOND_US);
    assert_eq!(producers_on_third(&mut world), 12);
    world.assert_converges();
}

#[test]
fn aggregators_also_unreachable_from_downstream_fail_over_at_once() {
    use_variants(&[Variant::Sets]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(1, generated(12, 3, 1));
    for aggregator in ["l1-agg-1", "l1-agg-2"] {
        world.cut(&name(aggregator), false);
    }
    world.run_for(8 * SECOND_US);
    assert!(producers_on_third(&mut world) < 12);
    for aggregator in ["l1-agg-1", "l1-agg-2"] {
        world.kill(&name(aggregator));
    }
    world.run_for(3 * SECOND_US);
    assert_eq!(producers_on_third(&mut world), 12);
    world.assert_converges();
}

#[test]
fn confirmed_failures_fail_over_at_once_regardless_of_their_number() {
    use_variants(&[Variant::Sets]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(1, generated(12, 3, 1));
    for aggregator in ["l1-agg-1", "l1-agg-2"] {
        world.kill(&name(aggregator));
    }
    world.run_for(SECOND_US);
    assert_eq!(producers_on_third(&mut world), 12);
    world.assert_converges();
}

#[test]
fn working_advertiser_is_not_restarted_for_an_aggregator_that_is_cut_off() {
    use_versions(&[LdmsVersion::V45]);
    in_each(&Variant::ADVERTISING, || {
        let mut world = converged_world(1, read(TREE));
        let node = name("node-1");
        let owner = world.holder_of("agg-[1-3]", &format!("{node}/meminfo"));
        world.kill(&node);
        world.run_for(10 * SECOND_US);
        world.cut(&owner, false);
        world.run_for(10 * SECOND_US);
        let begin_us = world.now_us();
        world.restart(&node);
        world.run_for(90 * SECOND_US);
        assert_eq!(sent(&world, begin_us, Verb::AdvertiserStop), [].into());
        world.assert_converges();
    });
}

#[test]
fn collector_of_64_unreachable_aggregators_gets_every_probe_and_order() {
    as_written("64 nodes that advertise to 64 aggregators need thousands of connections");
    let shape = Shape { nodes: 64, aggregators: 64, interval_us: 10 * SECOND_US, ..SHAPE };
    let mut world = shape.world(1);
    shape.settle(&mut world, 5 * SECOND_US);
    // After a start, the waits for all silent aggregators end together, so one step has all probes and an order.
    world.start_maestro();
    world.run_for(7 * SECOND_US);
    let (begin_us, aggregators) = (world.now_us(), names("agg", 64));
    aggregators.iter().for_each(|aggregator| world.cut(aggregator, false));
    world.run_for(45 * SECOND_US);
    aggregators.iter().for_each(|aggregator| world.heal(aggregator));
    world.run_for(30 * SECOND_US);
    assert_eq!(sent(&world, begin_us, Verb::PrdcrStop), [].into(), "the collector has shown that all deliver");
    assert_eq!(world.samples_missing(begin_us), [""; 0]);

    world.hang(&aggregators[0]);
    world.run_for(100 * SECOND_US);
    assert_eq!(world.samples_missing(world.now_us() - 60 * SECOND_US), [""; 0]);
    world.assert_converges();
}

/// Balancing leaves the link to an aggregator that has just failed where it is. A drain must not wait for that.
#[test]
fn drain_ends_while_maestro_keeps_losing_an_aggregator_upstream() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(1, staggered_fixture("three-levels-current"));
    for partner in ["l1-agg-1", "l1-agg-2"] {
        world.kill(&name(partner));
    }
    world.run_for(60 * SECOND_US);
    let collector = world.holder_of("l2-agg-[1-2]", "sampler-6/meminfo1");
    let flapping = [name("l1-agg-3")];
    let fault = Fault::Daemon(FaultKind::OutOfReach { refuses: true });
    for round in 0..6 {
        world.inject(fault, &flapping);
        world.run_for(SECOND_US / 4);
        if round == 0 {
            world.drain(&collector);
        }
        world.run_for(3 * SECOND_US / 2);
        world.revert(fault, &flapping);
        world.run_for(3 * SECOND_US);
    }
    assert_matches!(world.poll_drain(&collector), Progress::Succeeds(_));
    world.skip_convergence_check();
}
