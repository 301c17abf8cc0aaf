//! Aggregators that start one after the other share the producers, and no producer waits long for them.

use maestro::ldmsd::Verb;
use maestro::report::catalog::events::balancing::HandoverStarted;
use maestro::simulation::daemon::LdmsVersion;

use super::blocked_paths::{CUT, SITE};
use crate::harness::clusters::{fixture, read};
use crate::harness::scenarios::name;
use crate::harness::seeds::run_seeds;
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{SECOND_US, World};

/// Starts maestro, and then the aggregators of the first level, half a second apart.
fn start_in_turn(world: &mut World) {
    let aggregators = ["l1-agg-1", "l1-agg-2", "l1-agg-3"].map(name);
    for aggregator in &aggregators {
        world.kill(aggregator);
    }
    world.start_maestro();
    world.run_for(SECOND_US);
    for aggregator in &aggregators {
        world.restart(aggregator);
        world.run_for(SECOND_US / 2);
    }
}

#[test]
fn aggregators_that_start_in_turn_share_the_producers_at_once() {
    use_variants(&[Variant::Aliased]);
    let mut world = World::new(1, LdmsVersion::Main, fixture("basic-current"));
    start_in_turn(&mut world);
    // One producer moves twice. The moves are slow because the downstream aggregator fetches its sets at a short
    // interval at first.
    world.run_for(10 * SECOND_US);
    world.assert_spread("l1-agg-[1-3]", &[6, 6, 4]);
    world.run_for(20 * SECOND_US);
    assert_eq!(world.faults_of_state(), [""; 0]);
    world.assert_converges();
}

/// The last aggregator begins to listen while the advertised producers wait for their first placement.
#[test]
fn advertisers_need_no_handover_after_aggregators_have_started_in_turn() {
    run_seeds(&Vec::from_iter(0..16), |seed| {
        let mut world = World::in_variant(seed, LdmsVersion::Main, Variant::Advertise, fixture("basic-current"));
        start_in_turn(&mut world);
        world.run_for(30 * SECOND_US);
        let handovers = world.history.events_of::<HandoverStarted>().map(|(_, event, _)| event.line()).collect();
        world.assert_converges();
        handovers
    });
}

#[test]
fn advertiser_that_cannot_reach_a_listening_member_is_collected_after_a_short_wait() {
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Advertise, read(&SITE.yaml()));
    let cut = [name("node-1"), name("agg-1")];
    world.inject(CUT, &cut);
    world.start_maestro();
    world.run_for(4 * SECOND_US);
    let starts = world.history.commands_since(0).filter(|sent| sent.command.verb == Verb::PrdcrStartRegex);
    assert_eq!(starts.filter(|sent| sent.command.to_string().contains("node-1")).count(), 1);
    world.revert(CUT, &cut);
    world.assert_converges();
}
