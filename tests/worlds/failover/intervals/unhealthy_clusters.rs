//! Moves are exact on a cluster that is never entirely healthy.

use maestro::ldmsd::Verb;
use maestro::report::catalog::events::balancing::HandoverFailed;
use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::{edited, read};
use crate::harness::scenarios::{name, sent};
use crate::harness::seeds::run_seeds;
use crate::harness::shape::{SHAPE, Shape, names};
use crate::harness::variants::{Variant, in_each, use_variants};
use crate::harness::world::{MS_US, SECOND_US, World};

const EVERY_5_S: Shape = Shape { aggregators: 2, interval_us: 5 * SECOND_US, ..SHAPE };
const EVERY_SECOND: Shape = Shape { interval_us: SECOND_US, ..SHAPE };

/// Describes the samples since `begin_us` that the running nodes have lost or doubled.
fn costs(world: &World, shape: Shape, begin_us: u64) -> Vec<String> {
    let during_us = begin_us..world.now_us() - shape.interval_us;
    let kinds = [("lost", shape.lost(world, during_us.clone())), ("doubled", shape.doubled(world, during_us))];
    let mut costs = Vec::new();
    for (kind, nodes) in kinds {
        for (node, samples) in nodes.iter().filter(|(node, samples)| world.is_up(node) && !samples.is_empty()) {
            costs.push(format!(
                "{node} has {kind} {:?}",
                Vec::from_iter(samples.iter().copied().map(World::seconds_at))
            ));
        }
    }
    costs
}

#[test]
fn moves_beside_a_node_that_is_down_are_exact() {
    use_variants(&[Variant::Advertise, Variant::Aliased, Variant::Sets, Variant::Peers]);
    run_seeds(&Vec::from_iter(0..8), |seed| {
        let shape =
            Shape { interval_us: [5, 10][seed as usize % 2] * SECOND_US, levels: 2 + seed as usize / 4, ..EVERY_5_S };
        let mut world = shape.world(seed);
        shape.settle(&mut world, 0);
        world.kill(&name("node-3"));
        let phase_us = (1_100 + 430 * seed) * MS_US;
        shape.settle(&mut world, phase_us);
        let (begin_us, aggregator) = (world.now_us(), name("agg-1"));
        for step in [World::drain, World::undrain] {
            step(&mut world, &aggregator);
            world.run_for(4 * shape.interval_us);
        }
        let mut failures = costs(&world, shape, begin_us);
        // A temporary updater for all sets would fetch those of the other nodes too early, or delay their move.
        let boosts = |verb| sent(&world, begin_us, verb).into_iter().filter(|(daemon, _)| daemon == "top-1");
        if boosts(Verb::UpdtrAdd).ne(boosts(Verb::UpdtrMatchAdd)) {
            failures.push("a temporary updater on the store does not name its sets".to_owned());
        }
        world.kill(&aggregator);
        world.run_for(3 * shape.interval_us);
        let returned_us = world.now_us();
        world.restart(&aggregator);
        world.run_for(6 * shape.interval_us);
        failures.extend(costs(&world, shape, returned_us));
        failures.extend(world.end());
        failures
    });
}

#[test]
fn aggregators_that_fail_together_lose_nothing_after_their_return() {
    in_each(&[Variant::Peers], || {
        run_seeds(&[0, 1, 2, 3], |seed| {
            let shape = Shape { interval_us: 10 * SECOND_US, ..SHAPE };
            let mut world = shape.world(seed);
            shape.settle(&mut world, 4 * SECOND_US);
            for aggregator in names("agg", 3) {
                world.kill(&aggregator);
                world.run_for(seed * 20 * MS_US);
            }
            shape.settle(&mut world, 2 * SECOND_US);
            let returned_us = world.now_us();
            names("agg", 3).iter().for_each(|aggregator| world.restart(aggregator));
            world.run_for(6 * shape.interval_us);
            // The sample that was taken 2 s before the return is still on offer.
            let mut failures = costs(&world, shape, returned_us - 3 * SECOND_US);
            failures.extend(world.end());
            failures
        });
    });
}

#[test]
fn undrains_in_quick_succession_disconnect_nothing() {
    in_each(&[Variant::Peers, Variant::Advertise], || {
        run_seeds(&[1, 2, 4, 7], |seed| {
            let mut world = EVERY_SECOND.world(seed);
            EVERY_SECOND.settle(&mut world, 0);
            names("agg", 2).iter().for_each(|aggregator| world.drain(aggregator));
            EVERY_SECOND.settle(&mut world, seed * 130 * MS_US);
            let begin_us = world.now_us();
            world.undrain(&name("agg-1"));
            world.run_for(SECOND_US + seed * 100 * MS_US);
            world.undrain(&name("agg-2"));
            world.run_for(20 * SECOND_US);
            let stops = sent(&world, begin_us, Verb::PrdcrStop).into_iter();
            let mut failures: Vec<String> = stops
                .filter(|(daemon, _)| daemon == "top-1")
                .map(|(_, producer)| format!("{producer} is stopped downstream"))
                .collect();
            failures.extend(world.end());
            failures
        });
    });
}

#[test]
fn handover_outlasts_the_silence_of_the_downstream_group() {
    use_variants(&[Variant::Advertise]);
    let mut world = EVERY_5_S.world(1);
    EVERY_5_S.settle(&mut world, 2 * SECOND_US);
    world.hang(&name("agg-1"));
    world.run_for(40 * SECOND_US);
    world.cut(&name("top-1"), false);
    world.run_for(SECOND_US);
    world.resume(&name("agg-1"));
    world.run_for(100 * SECOND_US);
    world.heal(&name("top-1"));
    world.run_for(40 * SECOND_US);
    assert_eq!(world.history.count::<HandoverFailed>(), 0);
    assert_eq!(world.faults_of_state(), [""; 0]);
    world.assert_converges();
}

#[test]
fn plugin_is_not_unloaded_while_a_temporary_updater_fetches_its_set() {
    use_variants(&[Variant::Peers, Variant::Advertise, Variant::Aliased, Variant::Sets]);
    run_seeds(&Vec::from_iter(0..4), |seed| {
        let shape = Shape { levels: 1 + seed as usize % 2, tops: 2, ..EVERY_5_S };
        let mut world = World::new(seed, LdmsVersion::Main, read(&shape.yaml()));
        shape.settle(&mut world, 3 * SECOND_US);
        world.kill(&name("top-1"));
        let is_boosted =
            |world: &mut World| world.updaters_on(&name("top-2")).keys().any(|name| name.starts_with("boost-"));
        while !is_boosted(&mut world) {
            world.run_for(50 * MS_US);
        }
        world.run_for((300 + seed * 170) * MS_US);
        let edited_us = world.now_us();
        let edit = ("meminfo: { interval", "meminfo: { config: { component_id: 7 }, interval");
        world.configure(read(&edited(&shape.yaml(), &[edit])));
        world.run_for(20 * SECOND_US);
        // The boost concerns the producers that `top-2` has taken over.
        let last_at = |daemon: &str, verb: Verb| {
            world
                .history
                .commands_since(0)
                .find(|sent| sent.daemon == daemon && sent.command.verb == verb)
                .map(|sent| sent.at_us)
        };
        let boost_ended_us = world
            .history
            .commands_since(edited_us)
            .filter(|sent| sent.daemon == "top-2" && sent.command.verb == Verb::UpdtrStop)
            .last()
            .map(|sent| sent.at_us);
        let mut failures = Vec::new();
        if last_at("node-1", Verb::Term) < boost_ended_us {
            failures.push("the set of node-1 is deleted during the boost".to_owned());
        }
        assert_eq!(sent(&world, 0, Verb::Term).len(), shape.nodes);
        failures.extend(world.end());
        failures
    });
}
