//! Restarts whole levels repeatedly, together and one daemon at a time. The last restart must cost no more than the
//! first.

use maestro::report::catalog::events::failover::CrashLoop;
use maestro::util::Name;

use crate::harness::clusters::{TREE, read, with_two_tops};
use crate::harness::scenarios::{converged_world, name};
use crate::harness::seeds::{chosen_seeds, run_seeds};
use crate::harness::world::{SECOND_US, World};

const ROUNDS: usize = 5;
/// With seed 54, an aggregator once dropped sets that had not been reported to maestro yet.
const SEEDS: [u64; 8] = [0, 1, 3, 54, 3_338_090, 13_555_760, 29_005_656, 36_198_602];

/// Returns, for each round, the largest number of samples that any set has lost on `top`.
fn max_loss_per_round(world: &mut World, restart: impl Fn(&mut World)) -> Vec<u64> {
    let round = |_| {
        let since_us = world.now_us();
        restart(world);
        world.run_for(30 * SECOND_US);
        // Start at the last sample before the restart.
        world.lost_on(&[name("top")], since_us - SECOND_US).into_values().max().unwrap_or(u64::MAX)
    };
    (0..ROUNDS).map(round).collect()
}

fn aggregators() -> Vec<Name> {
    ["agg-1", "agg-2", "agg-3", "top"].map(name).to_vec()
}

#[test]
fn aggregators_restarted_together_are_configured_at_once_each_time() {
    let mut world = converged_world(1, read(TREE));
    let lost = max_loss_per_round(&mut world, |world| {
        aggregators().iter().for_each(|daemon| world.kill(daemon));
        world.run_for(SECOND_US);
        aggregators().iter().for_each(|daemon| world.restart(daemon));
    });
    assert!(lost.iter().all(|of_round| *of_round <= lost[0] + 1), "{lost:?}");
    assert_eq!(world.history.count::<CrashLoop>(), 0);
    assert_eq!(world.end(), [""; 0]);
}

#[test]
fn aggregators_restarted_in_turn_are_configured_at_once_each_time() {
    let mut world = converged_world(2, read(TREE));
    let lost = max_loss_per_round(&mut world, |world| {
        for daemon in aggregators() {
            world.kill(&daemon);
            world.run_for(SECOND_US);
            world.restart(&daemon);
            world.run_for(4 * SECOND_US);
        }
    });
    assert!(lost.iter().all(|of_round| *of_round <= lost[0] + 2), "{lost:?}");
    assert_eq!(world.history.count::<CrashLoop>(), 0);
    assert_eq!(world.end(), [""; 0]);
}

/// Restarts and drains random levels, even before the previous restart has settled. Returns the failed checks.
fn run_seed(seed: u64) -> Vec<String> {
    let mut world = converged_world(seed, if seed.is_multiple_of(2) { with_two_tops() } else { read(TREE) });
    let all: Vec<Name> = world.cluster.daemons.keys().cloned().collect();
    let (aggregators, rest): (Vec<Name>, Vec<Name>) = all.iter().cloned().partition(|daemon| daemon.starts_with("agg"));
    let (nodes, tops): (Vec<Name>, Vec<Name>) = rest.into_iter().partition(|daemon| daemon.starts_with("node"));
    for _ in 0..8 {
        let level = [&aggregators, &tops, &nodes, &all][world.random(0..4) as usize].clone();
        if world.random(0..4) == 0 {
            let drained =
                [&aggregators, &tops].map(|level| level[world.random(0..level.len() as u64) as usize].clone());
            drained.iter().for_each(|daemon| world.drain(daemon));
            world.run_for(20 * SECOND_US);
            drained.iter().for_each(|daemon| world.undrain(daemon));
        } else if world.random(0..2) == 0 {
            level.iter().for_each(|daemon| world.kill(daemon));
            world.run_for(SECOND_US);
            level.iter().for_each(|daemon| world.restart(daemon));
        } else {
            for daemon in level {
                world.kill(&daemon);
                world.run_for(SECOND_US);
                world.restart(&daemon);
                let pause_us = world.random(0..5 * SECOND_US);
                world.run_for(pause_us);
            }
        }
        let pause_us = world.random(5 * SECOND_US..40 * SECOND_US);
        world.run_for(pause_us);
    }
    world.end()
}

#[test]
fn random_worlds_with_restarting_levels_converge() {
    run_seeds(&chosen_seeds(0, &SEEDS), run_seed);
}

#[test]
fn deletions_of_earlier_instances_cannot_add_up_to_a_deadlock() {
    let mut world = converged_world(1, with_two_tops());
    for aggregator in ["agg-2", "agg-3"] {
        world.drain(&name(aggregator));
    }
    for node in ["node-2", "node-3", "node-4", "node-5", "node-6"] {
        world.run_for(30 * SECOND_US);
        world.start_maestro();
        world.run_for(10 * SECOND_US);
        world.toggle_sampler(&name(node));
    }
    world.run_for(10 * SECOND_US);
    assert!(world.is_up(&name("agg-1")));
    world.configure(with_two_tops());
    world.assert_converges();
}
