//! Randomized worlds with three maestro instances, and seeded faults of instances, etcd and daemons.

use crate::harness::final_checks::REST_US;
use crate::harness::random_worlds::{DRAINS_IN_ONE_OF, FAULTS_US, end_with_lone_failures, world};
use crate::harness::seeds::{chosen_seeds, run_seeds_with_loss_limits};
use crate::harness::variants::{Variant, in_each};
use crate::harness::world::{SECOND_US, World};

const USUAL_SEEDS: usize = 5;
/// Seeds that cover these cases: an instance stopped a producer that no other aggregator collected yet, because the
/// leader did not yet know that the producer ran there; an aggregator that moved between instances was never trusted
/// again; a leader regains contact with its aggregators and takes them back while they are refusing commands.
const REGRESSIONS: &[u64] = &[10, 32, 35, 44, 196, 100_055];

#[test]
fn random_worlds_with_three_instances_converge_without_loss() {
    run_seeds_with_loss_limits(&chosen_seeds(USUAL_SEEDS, REGRESSIONS), |seed| {
        end_with_lone_failures(&mut after_faults(seed))
    });
}

/// A sampler restarts while two aggregators collect it. The storing aggregator needs 1.4 s for each response.
#[test]
fn slow_aggregator_keeps_the_sets_that_it_has_looked_up_on_two_owners() {
    in_each(&[Variant::Sets], || {
        let mut world = after_faults(8_263_831);
        world.end_faults();
        assert_eq!(world.run_until_converged(REST_US), [""; 0]);
        let disconnects = |line: &String| line.starts_with("l2-agg: prdcr_stop");
        assert!(world.sent_since(0).iter().any(disconnects), "the seed no longer leads to a race");
        world.skip_convergence_check();
    });
}

fn after_faults(seed: u64) -> World {
    let mut world = world(seed);
    world.settings.standby = seed % 5 == 4;
    world.start_instances(3);
    if seed.is_multiple_of(2) {
        world.run_for(15 * SECOND_US);
    }
    // Every third world has no daemon faults.
    if !seed.is_multiple_of(3) {
        world.draw_faults(FAULTS_US);
    }
    if seed % DRAINS_IN_ONE_OF == 3 {
        world.draw_drains(FAULTS_US);
    }
    world.draw_peer_faults(FAULTS_US);
    world.run_for(FAULTS_US + 5 * SECOND_US);
    world
}
