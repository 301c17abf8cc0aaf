//! When maestro tries an aggregator again that it has suspected.

use std::assert_matches;

use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::report::catalog::events::balancing::HandoverFailed;
use maestro::report::catalog::events::failover::BlockedProducersMoved;
use maestro::report::status::Verdict;

use super::blocked_paths::{CUT, UNPLUGGED, settled, warnings};
use crate::harness::faults::FaultKind;
use crate::harness::scenarios::name;
use crate::harness::variants::Variant;
use crate::harness::world::{SECOND_US, World};

/// Returns a world in which the network of the nodes of `agg-1` has returned just in time for their substitutes.
fn wrongly_blamed() -> World {
    let (mut world, nodes) = (settled(Variant::Peers), ["node-1", "node-2"].map(name));
    world.inject(UNPLUGGED, &nodes);
    world.run_for(15 * SECOND_US);
    let has_moved = (0..600).any(|_| {
        world.run_for(SECOND_US / 10);
        world.history.count::<BlockedProducersMoved>() > 0
    });
    assert!(has_moved);
    world.revert(UNPLUGGED, &nodes);
    world.run_for(10 * SECOND_US);
    assert_eq!(warnings(&mut world), ["agg-1 node-[1-2]"]);
    world
}

#[test]
fn trial_that_is_requested_during_the_probation_follows_it() {
    let mut world = wrongly_blamed();
    world.request_trial(&name("agg-1"));
    world.run_for(40 * SECOND_US);
    assert_eq!((world.sets_on(&name("agg-1")).len(), world.verdict().0), (2, Verdict::Ok));
    world.assert_converges();
}

#[test]
fn flapping_path_to_samplers_costs_one_outage_in_five_minutes() {
    let (mut world, on) = (settled(Variant::Peers), ["agg-1", "node-1", "node-2"].map(name));
    let bypassed_us = world.now_us() + 60 * SECOND_US;
    for _ in 0..3 {
        world.inject(CUT, &on);
        world.run_for(40 * SECOND_US);
        world.revert(CUT, &on);
        world.run_for(60 * SECOND_US);
    }
    assert_eq!(world.samples_missing(bypassed_us), [""; 0]);
    world.assert_converges();
}

/// Takes the data link of `agg-1` down for the first half of a minute.
fn flap(world: &mut World) {
    for step in [World::inject, World::revert] {
        step(world, UNPLUGGED, &[name("agg-1")]);
        world.run_for(30 * SECOND_US);
    }
}

#[test]
fn work_returns_soon_after_a_single_outage_but_not_after_a_relapse() {
    for variant in [Variant::Peers, Variant::Advertise] {
        let mut world = settled(variant);
        flap(&mut world);
        world.run_for(30 * SECOND_US);
        assert_eq!((world.sets_on(&name("agg-1")).len(), world.verdict().0), (2, Verdict::Ok), "{variant:?}");
        flap(&mut world);
        let relapsed_us = world.now_us();
        for _ in 0..3 {
            world.run_for(20 * SECOND_US);
            flap(&mut world);
        }
        assert_eq!(world.samples_missing(relapsed_us), [""; 0], "{variant:?}");

        world.run_for(700 * SECOND_US);
        flap(&mut world);
        world.run_for(30 * SECOND_US);
        assert_eq!(world.sets_on(&name("agg-1")).len(), 2, "{variant:?}: the relapse is not forgotten");
        world.assert_converges();
    }
}

#[test]
fn member_that_has_relapsed_takes_over_from_failed_substitutes() {
    for (fault, within_s) in [(FaultKind::Dead.into(), 10), (UNPLUGGED, 60)] {
        let mut world = settled(Variant::Peers);
        for _ in 0..2 {
            flap(&mut world);
            world.run_for(30 * SECOND_US);
        }
        let due_us = world.now_us() + within_s * SECOND_US;
        world.inject(fault, &["agg-2", "agg-3"].map(name));
        world.run_until(due_us + 60 * SECOND_US);
        assert_eq!(world.samples_missing(due_us), [""; 0], "{fault:?}");
        world.skip_convergence_check();
    }
}

#[test]
fn undrain_ends_the_wait_after_a_failed_handover() {
    let (mut world, member) = (settled(Variant::Peers), name("agg-1"));
    world.drain(&member);
    world.run_for(30 * SECOND_US);
    world.refuse(&member, Verb::PrdcrStartRegex);
    world.undrain(&member);
    world.run_for(70 * SECOND_US);
    assert_eq!(world.history.count::<HandoverFailed>(), 2);
    world.accept(&member);
    for (undrained, sets) in [("agg-2", 0), ("agg-1", 2)] {
        world.request_trial(&name(undrained));
        world.run_for(70 * SECOND_US);
        assert_eq!(world.sets_on(&member).len(), sets, "after undrain {undrained}");
    }
    world.assert_converges();
}

/// Returns a world in which the handovers from `agg-1` are ready, but have waited beyond their timeout.
fn with_delayed_handovers() -> World {
    let (mut world, member) = (settled(Variant::Peers), name("agg-1"));
    world.skip_convergence_check();
    world.drain(&member);
    world.run_for(SECOND_US / 10);
    world.pause_daemons(Some(&member));
    world.run_for(100 * SECOND_US);
    assert_eq!((world.sets_on(&member).len(), world.sets_on(&name("agg-2")).len()), (2, 3));
    for top in ["top-1", "top-2"].map(name) {
        world.inject(CUT, &[name("agg-2"), top.clone()]);
        world.meddle(&top, &Command::new(Verb::PrdcrStopRegex).with(Attribute::Regex, "agg-2"));
    }
    world
}

#[test]
fn reconnection_downstream_fails_no_handover_that_was_ready() {
    let mut world = with_delayed_handovers();
    world.run_for(6 * SECOND_US);
    assert_eq!((warnings(&mut world), world.history.count::<HandoverFailed>()), (Vec::new(), 0));
    assert_eq!(world.sets_on(&name("agg-2")).len(), 3);
}

#[test]
fn lasting_cut_downstream_fails_such_a_handover() {
    let mut world = with_delayed_handovers();
    world.run_for(25 * SECOND_US);
    assert_matches!(&warnings(&mut world)[..], [only] if only.starts_with("agg-2 top-"));
}
