//! Randomized worlds with three maestro instances, and seeded faults of instances, etcd and daemons.

use crate::failover::random_faults::{DRAINS_IN_ONE_OF, FAULTS_US, chosen_seeds, try_all, world};
use crate::harness::world::SECOND_US;

/// How many worlds are tried, and which one alone.
const SEEDS: &str = "MAESTRO_PEERS_SEEDS";
const SEED: &str = "MAESTRO_PEERS_SEED";
const USUAL_SEEDS: usize = 5;
/// Worlds in which an instance stopped what nobody else collected yet, because the leader did not know yet that it ran
/// there, in which an aggregator that came from one instance to another was never trusted again, and in which a leader that
/// reaches its aggregators again gets them back while they refuse something.
const REGRESSIONS: [u64; 5] = [10, 32, 35, 44, 196];

#[test]
fn random_worlds_with_three_instances_converge_without_loss() {
    try_all(&chosen_seeds((SEEDS, SEED), USUAL_SEEDS, &REGRESSIONS), live);
}

/// Runs the world of a seed; gives what went wrong.
fn live(seed: u64) -> Vec<String> {
    let mut world = world(seed);
    world.settings.standby = seed % 5 == 4;
    world.start_instances(3);
    if seed.is_multiple_of(2) {
        world.run_for(15 * SECOND_US);
    }
    // Every third world has its daemons in peace.
    if !seed.is_multiple_of(3) {
        world.draw_faults(FAULTS_US);
    }
    if seed % DRAINS_IN_ONE_OF == 3 {
        world.draw_drains(FAULTS_US);
    }
    world.draw_peer_faults(FAULTS_US);
    world.run_for(FAULTS_US + 5 * SECOND_US);
    world.end()
}
