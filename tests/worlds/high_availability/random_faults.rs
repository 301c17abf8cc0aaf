//! Randomized worlds with three maestro instances, and seeded faults of instances, etcd and daemons.

use crate::harness::random_worlds::{DRAINS_IN_ONE_OF, Draft};
use crate::harness::seeds::run_random_worlds;
use crate::harness::timeline::{Timeline, judge_timeline};
use crate::harness::variants::{Variant, use_variants};

const DEFAULT_SEED_COUNT: usize = 5;

#[test]
pub(crate) fn random_worlds_with_three_instances_converge_without_loss() {
    use_variants(&[Variant::Peers, Variant::Advertise, Variant::Aliased, Variant::Sets]);
    run_random_worlds(DEFAULT_SEED_COUNT, draw, judge_timeline).assert_mostly_limited();
}

fn draw(seed: u64) -> Timeline {
    let mut draft = Draft::usual(seed);
    draft.timeline.three_instances = true;
    draft.timeline.standby = seed % 5 == 4;
    draft.begin_early_or_late();
    if !draft.dice.one_in(3) {
        draft.draw_faults();
    }
    if draft.dice.one_in(DRAINS_IN_ONE_OF) {
        draft.draw_drains();
    }
    draft.draw_peer_faults();
    draft.finish()
}
