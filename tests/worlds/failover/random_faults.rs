//! Randomized worlds, whose faults are generated from seeds.

use crate::harness::random_worlds::Draft;
use crate::harness::seeds::run_random_worlds;
use crate::harness::timeline::judge_timeline;
use crate::harness::variants::{Variant, use_variants};

const DEFAULT_SEED_COUNT: usize = 6;

#[test]
pub(crate) fn random_worlds_converge_without_loss() {
    use_variants(&[Variant::Advertise, Variant::Aliased, Variant::Sets, Variant::Peers]);
    let draw = |seed| Draft::usual(seed).with_usual_faults();
    run_random_worlds(DEFAULT_SEED_COUNT, draw, judge_timeline).assert_mostly_limited();
}

#[test]
pub(crate) fn random_worlds_balanced_by_sets_converge_with_one_owner_per_set() {
    use_variants(&[Variant::Aliased, Variant::Sets, Variant::Peers, Variant::Advertise]);
    let draw = |seed| Draft::by_sets(seed).with_usual_faults();
    run_random_worlds(DEFAULT_SEED_COUNT, draw, judge_timeline).assert_mostly_limited();
}
