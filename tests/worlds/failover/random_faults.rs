//! Randomized worlds, whose faults are generated from seeds.

use crate::harness::random_worlds::{end_with_lone_failures, run_with_faults, world, world_by_sets};
use crate::harness::seeds::{chosen_seeds, run_seeds_with_loss_limits};
use crate::harness::world::World;

const DEFAULT_SEED_COUNT: usize = 6;
/// Seeds that once failed. A rejected stop was reported and retried endlessly; a rejection was reported again after a
/// new configuration extended the change; a stray producer was stopped just as its sets became ready.
const REGRESSIONS: &[u64] =
    &[282, 410, 477, 478, 100_002, 100_051, 1_345_230, 37_600_339, 41_230_232, 44_851_596, 51_490_368, 91_205_973];
const REGRESSIONS_BY_SETS: &[u64] = &[100_003, 100_020, 9_159_305, 33_284_668, 44_989_588, 51_077_553];

#[test]
fn random_worlds_converge_without_loss() {
    run_seeds_with_loss_limits(&chosen_seeds(DEFAULT_SEED_COUNT, REGRESSIONS), |seed| run(world(seed), seed));
}

#[test]
fn random_worlds_balanced_by_sets_converge_with_one_owner_per_set() {
    run_seeds_with_loss_limits(&chosen_seeds(DEFAULT_SEED_COUNT, REGRESSIONS_BY_SETS), |seed| {
        run(world_by_sets(seed), seed)
    });
}

fn run(mut world: World, seed: u64) -> Vec<String> {
    run_with_faults(&mut world, seed);
    end_with_lone_failures(&mut world)
}
