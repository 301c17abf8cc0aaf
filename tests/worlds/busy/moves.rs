//! Drains and failures cost a busy cluster no more than the table in failover.md says.

use crate::harness::bystanders::Bystander;
use crate::harness::clusters::Layout;
use crate::harness::costs::draw_costs;
use crate::harness::faults::FaultKind;
use crate::harness::random_worlds::{Draft, VERSIONS};
use crate::harness::seeds::{Dice, run_random_worlds};
use crate::harness::shape::{SHAPE, Shape};
use crate::harness::timeline::{Incident, Time, Timeline, judge_timeline};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::SECOND_US;

/// Draws a busy cluster in which one aggregator is drained or fails, and later returns.
fn draw(seed: u64) -> Timeline {
    let mut dice = Dice::new(seed);
    let interval_us = dice.pick(&[10, 20, 60]) * SECOND_US;
    let shape = Shape { interval_us, levels: dice.pick(&[1, 2, 2]), tops: 2, ..SHAPE };
    let mut timeline = Draft::new(seed, VERSIONS[seed as usize % 3], Layout::Shape(shape)).timeline.among_bystanders();
    let has_slow_plugin = timeline.bystanders.iter().any(|each| matches!(each, Bystander::SlowPlugin { .. }));
    timeline.costs = draw_costs(&mut dice, shape, shape.nodes * (1 + usize::from(has_slow_plugin)));
    let at_us = 30 * SECOND_US + 4 * interval_us + dice.roll(0..interval_us);
    let until_us = at_us + 5 * interval_us + dice.roll(0..interval_us);
    let fault = dice.pick(&[FaultKind::Drained, FaultKind::Drained, FaultKind::Dead, FaultKind::Hanging]);
    timeline.faults.push(Incident::lasting(at_us, until_us, fault, vec![dice.pick(&shape.all_aggregators())]));
    timeline.healed = Time { us: until_us + 3 * interval_us };
    timeline
}

#[test]
pub(crate) fn random_moves_in_a_busy_cluster_keep_the_loss_table() {
    use_variants(&[Variant::Sets, Variant::Peers, Variant::Advertise, Variant::Aliased]);
    run_random_worlds(24, draw, judge_timeline);
}
