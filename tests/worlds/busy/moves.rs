//! Drains and failures cost a busy cluster no more than the table in failover.md says.

use itertools::Itertools;
use maestro::simulation::daemon::LdmsVersion;

use crate::harness::bystanders::Bystander;
use crate::harness::clusters::{Layout, read};
use crate::harness::costs::draw_costs;
use crate::harness::faults::{Fault, FaultKind};
use crate::harness::random_worlds::{Draft, VERSIONS};
use crate::harness::scenarios::name;
use crate::harness::seeds::{Dice, run_random_worlds};
use crate::harness::shape::{SHAPE, Shape, names};
use crate::harness::timeline::{Incident, Time, Timeline, judge_timeline};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{SECOND_US, World};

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

/// After a boot with many sets, the store of the new owner fetches all its sets early, and would include those that move.
#[test]
fn handover_soon_after_a_boot_on_the_new_path_doubles_no_row() {
    let shape = Shape { aggregators: 2, tops: 2, interval_us: 10 * SECOND_US, ..SHAPE };
    let yaml = shape.yaml().replace("meminfo: { interval", "meminfo: { config: { num_sets: 600 }, interval");
    let doubles = |delay_s: &u64| {
        let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, read(&yaml));
        world.skip_convergence_check();
        shape.settle(&mut world, 3 * SECOND_US);
        let begin_us = world.now_us();
        world.inject(Fault::Kernel(0), &names("node", 6)[3..]);
        world.run_for(delay_s * SECOND_US);
        world.drain(&name("agg-1"));
        world.run_for(50 * SECOND_US);
        assert_eq!(world.sets_on(&name("agg-1")).len(), 0, "after {delay_s} s");
        let rows = world.network.rows.iter().filter(|row| row.sampled_us > begin_us - shape.interval_us);
        !rows.filter(|row| row.instance.starts_with("node-1/")).map(|row| (&row.instance, row.sampled_us)).all_unique()
    };
    assert_eq!(Vec::from_iter([1, 4, 6, 12].into_iter().filter(doubles)), [0; 0]);
}
