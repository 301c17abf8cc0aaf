//! Randomized worlds, whose faults are generated from seeds.

use crate::harness::random_worlds::{run_with_faults, world, world_by_sets};
use crate::harness::seeds::{chosen_seeds, run_seeds};

const DEFAULT_SEED_COUNT: usize = 6;
/// Seeds that once failed. A rejected stop was reported and retried endlessly; a rejection was reported again after a
/// new configuration extended the change; a stray producer was stopped just as its sets became ready.
const REGRESSIONS: [u64; 4] = [282, 410, 477, 478];

#[test]
fn random_worlds_converge_without_loss() {
    run_seeds(&chosen_seeds(DEFAULT_SEED_COUNT, &REGRESSIONS), |seed| run_with_faults(&mut world(seed), seed));
}

#[test]
fn random_worlds_balanced_by_sets_converge_with_one_owner_per_set() {
    run_seeds(&chosen_seeds(DEFAULT_SEED_COUNT, &[]), |seed| run_with_faults(&mut world_by_sets(seed), seed));
}
