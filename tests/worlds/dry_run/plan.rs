//! Compares the predictions of `maestro_ctrl plan` with the controller's actual placement.

use std::collections::BTreeMap;

use maestro::dry_run::{Scenario, configured};
use maestro::placement::PlacementInput;
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;

use crate::harness::clusters::generated;
use crate::harness::faults::FaultKind;
use crate::harness::seeds::{chosen_seeds, run_seeds};
use crate::harness::world::{SECOND_US, World};

/// Each world has one drain and three aggregator failures, so a few seeds are enough.
const DEFAULT_SEED_COUNT: usize = 3;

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

/// Drains one aggregator, then kills three in turn. Returns the differences from the predictions.
fn check_predictions(mut world: World) -> Vec<String> {
    world.start_maestro();
    world.run_for(90 * SECOND_US);
    let aggregators: Vec<Name> = world.cluster.groups.values().flat_map(|group| group.aggregators.clone()).collect();
    let mut mismatches = Vec::new();
    for round in 0..4 {
        let leaving = aggregators[world.random(0..aggregators.len() as u64) as usize].clone();
        let mut groups = scenarios(placement(&world));
        if round == 0 {
            groups.values_mut().for_each(|group| group.drain(&leaving));
        } else {
            groups.values_mut().for_each(|group| group.lost.extend([leaving.clone()]));
        }
        let predicted = predicted(world.owners(), &groups);
        let fault = if round == 0 { FaultKind::Drained } else { FaultKind::Dead };
        world.begin_fault(&leaving, fault);
        world.run_for(30 * SECOND_US);
        let owners = world.owners();
        let differing = predicted.iter().filter(|(producer, owner)| owners.get(*producer) != Some(*owner));
        mismatches
            .extend(differing.map(|(producer, owner)| format!("without {leaving}: {producer:?} is not on {owner}")));
        if round == 0 || world.random(0..2) == 0 {
            world.recovers(&leaving, fault);
            world.run_for(40 * SECOND_US);
        }
    }
    world.assert_converges();
    mismatches
}

#[test]
fn producers_of_a_failed_aggregator_move_as_predicted() {
    let seeds = chosen_seeds(DEFAULT_SEED_COUNT, &[]);
    run_seeds(&seeds, |seed| check_predictions(crate::harness::random_worlds::world(seed)));
    run_seeds(&seeds, |seed| check_predictions(crate::harness::random_worlds::world_by_sets(seed)));
}

#[test]
fn configuration_change_moves_producers_as_predicted() {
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
