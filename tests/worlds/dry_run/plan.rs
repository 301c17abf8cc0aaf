//! Compares the predictions of `maestro_ctrl plan` with the controller's actual placement.

use std::collections::BTreeMap;

use maestro::dry_run::{Scenario, configured};
use maestro::placement::PlacementInput;
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;

use crate::harness::clusters::generated;
use crate::harness::faults::FaultKind;
use crate::harness::judgement::{Judgement, Rule};
use crate::harness::random_worlds::Draft;
use crate::harness::seeds::run_random_worlds;
use crate::harness::timeline::{Incident, Time, Timeline};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{SECOND_US, World};

/// Each world has one drain and three aggregator failures, so a few seeds are enough.
const DEFAULT_SEED_COUNT: usize = 6;
/// The time that the moves after a fault get, and those after its end.
const MOVES_US: u64 = 30 * SECOND_US;
const RETURN_US: u64 = 40 * SECOND_US;

/// The owner of each producer, by the group and the producer.
type Owners = BTreeMap<(Name, Name), Name>;

/// Returns the placement input of each group, as maestro's HTTP API would report it.
fn placement(world: &World) -> BTreeMap<Name, PlacementInput> {
    world.controller_here().unwrap().placement(world.now())
}

/// Returns the owners after all predicted moves.
fn predicted(mut owners: Owners, groups: &BTreeMap<Name, Scenario>) -> Owners {
    for (group, scenario) in groups {
        let forecast = scenario.forecast();
        for moved in forecast.moves {
            for producer in &moved.producers {
                let before = owners.insert((group.clone(), producer.clone()), moved.to.clone());
                assert_eq!(before, moved.from, "{group} {producer}");
            }
        }
        for producer in &forecast.dropped {
            owners.remove(&(group.clone(), producer.clone()));
        }
    }
    owners
}

fn scenarios(placement: BTreeMap<Name, PlacementInput>) -> BTreeMap<Name, Scenario> {
    placement.into_iter().map(|(name, situation)| (name, situation.into())).collect()
}

/// Draws a drain, and then three crashes in turn.
fn draw(seed: u64) -> Timeline {
    let draft = if seed.is_multiple_of(2) { Draft::usual(seed / 2) } else { Draft::by_sets(seed / 2) };
    let aggregators = draft.aggregators();
    let Draft { mut timeline, mut dice, .. } = draft;
    let mut at_us = 90 * SECOND_US + dice.roll(0..SECOND_US);
    for fault in [FaultKind::Drained, FaultKind::Dead, FaultKind::Dead, FaultKind::Dead] {
        let mut incident = Incident::once(at_us, fault, vec![dice.pick(&aggregators)]);
        at_us += MOVES_US;
        if fault == FaultKind::Drained || dice.one_in(2) {
            incident.until = Some(Time { us: at_us });
            at_us += RETURN_US;
        }
        timeline.faults.push(incident);
    }
    Timeline { healed: Time { us: at_us }, ..timeline }
}

/// Also compares the moves after each drain or crash with their prediction.
pub(crate) fn judge_plans(timeline: &Timeline) -> Judgement {
    let mut world = timeline.start();
    for incident in &timeline.faults {
        world.run_until(incident.at.wall_us());
        let leaving = &incident.on[0];
        let mut groups = scenarios(placement(&world));
        if incident.fault == FaultKind::Drained.into() {
            groups.values_mut().for_each(|group| group.drain(leaving));
        } else {
            groups.values_mut().for_each(|group| group.lost.extend([leaving.clone()]));
        }
        let predicted = predicted(world.owners(), &groups);
        world.inject(incident.fault, &incident.on);
        world.run_for(MOVES_US);
        let owners = world.owners();
        for (producer, owner) in predicted.iter().filter(|(producer, owner)| owners.get(*producer) != Some(*owner)) {
            world.violation(Rule::WrongPreview, format!("without {leaving}, {producer:?} is not on {owner}"));
        }
        if let Some(until) = incident.until {
            world.run_until(until.wall_us());
            world.revert(incident.fault, &incident.on);
        }
    }
    world.run_until(timeline.healed.wall_us());
    timeline.finish(world)
}

#[test]
pub(crate) fn producers_of_a_failed_aggregator_move_as_predicted() {
    use_variants(&[Variant::Sets, Variant::Peers, Variant::Advertise, Variant::Aliased]);
    run_random_worlds(DEFAULT_SEED_COUNT, draw, judge_plans);
}

#[test]
fn configuration_change_moves_producers_as_predicted() {
    use_variants(&[Variant::Advertise]);
    let mut world = World::new(1, LdmsVersion::Main, generated(30, 6, 1));
    world.configure(generated(29, 5, 1));
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    for (samplers, aggregators) in [(30, 5), (30, 6), (30, 5), (25, 5), (28, 6)] {
        let cluster = world.variant.rewrite(generated(samplers, aggregators, 1));
        let groups = configured(&placement(&world), &cluster);
        let without_group = |((_, producer), owner): ((Name, Name), Name)| (producer, owner);
        let previous = world.owners().into_iter().map(without_group).collect::<BTreeMap<_, _>>();
        let in_new_groups = groups.iter().flat_map(|(group, scenario)| {
            let staying = scenario.situation.producers.iter().filter_map(|name| previous.get_key_value(name));
            staying.map(|(producer, owner)| ((group.clone(), producer.clone()), owner.clone()))
        });
        let predicted = predicted(in_new_groups.collect(), &groups);
        world.configure(cluster);
        world.run_for(60 * SECOND_US);
        // A daemon that has not advertised itself yet stands for its future producer.
        let producer = |name: Name| if name.starts_with("sampler-") { world.producer_of(&name) } else { name };
        let predicted: Owners =
            predicted.into_iter().map(|((group, name), owner)| ((group, producer(name)), owner)).collect();
        assert_eq!(world.owners(), predicted, "{samplers} samplers, {aggregators} aggregators");
        assert!(no_moves_predicted(&world));
    }
    world.assert_converges();
}

/// Returns whether no further move is predicted for any group.
fn no_moves_predicted(world: &World) -> bool {
    scenarios(placement(world)).values().all(|group| group.forecast().moves.is_empty())
}
