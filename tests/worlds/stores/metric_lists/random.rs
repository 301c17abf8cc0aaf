//! Nodes reboot with random kernels, while aggregators and maestro fail.

use maestro::report::status::Verdict;
use maestro::util::Name;

use super::mixed_containers;
use crate::harness::clusters::Layout;
use crate::harness::faults::{Fault, FaultKind};
use crate::harness::final_checks::REST_US;
use crate::harness::judgement::{Judgement, Rule};
use crate::harness::random_worlds::VERSIONS;
use crate::harness::seeds::{Dice, run_random_worlds};
use crate::harness::shape::{SHAPE, Shape, names};
use crate::harness::timeline::{Incident, Time, Timeline};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{MS_US, SECOND_US};

const DEFAULT_SEED_COUNT: usize = 24;

fn draw(seed: u64) -> Timeline {
    let mut dice = Dice::new(seed);
    let shape = Shape {
        aggregators: 2,
        tops: dice.pick(&[1, 2]),
        levels: dice.pick(&[1, 2, 2, 2, 3]),
        interval_us: dice.pick(&[1, 1, 2, 10]) * SECOND_US,
        ..SHAPE
    };
    let mut timeline = Timeline::new(seed, VERSIONS[seed as usize % 3], Layout::Shape(shape));
    timeline.three_instances = dice.one_in(4);
    let mut at_us = 20 * SECOND_US + 2 * shape.interval_us;
    for _ in 0..dice.roll(1..5) {
        at_us += dice.roll(MS_US..20 * SECOND_US);
        let nodes: Vec<Name> = names("node", shape.nodes).into_iter().filter(|_| dice.one_in(3)).collect();
        timeline.faults.push(Incident::once(at_us, Fault::Kernel(dice.roll(0..4) as u32), nodes));
        // The binding follows within a few seconds.
        let (from_us, store) = (at_us + dice.roll(0..4 * SECOND_US), vec![dice.pick(&names("top", shape.tops))]);
        let until_us = from_us + dice.roll(MS_US..10 * SECOND_US);
        timeline.faults.push(match dice.roll(0..7) {
            0 => Incident::once(from_us, Fault::BrokenBatch(dice.roll(0..1_000)), store),
            1 => Incident::lasting(from_us, until_us, FaultKind::Dead, store),
            2 => Incident::lasting(from_us, until_us, FaultKind::Dead, vec![dice.pick(&shape.all_aggregators())]),
            3 => Incident::lasting(from_us, until_us, FaultKind::Drained, vec![dice.pick(&shape.all_aggregators())]),
            4 if !timeline.three_instances => Incident::lasting(from_us, until_us, Fault::MaestroDown, Vec::new()),
            _ => continue,
        });
    }
    timeline.faults.sort_by_key(|incident| incident.at);
    Timeline { healed: Time { us: at_us + 20 * SECOND_US }, ..timeline }
}

/// Also checks that no container gets two layouts, or falls silent unnoticed.
pub(crate) fn judge_kernels(timeline: &Timeline) -> Judgement {
    let mut world = timeline.play(|_| {});
    world.recover(REST_US);
    if world.has_bypassed_container() && world.verdict().0 == Verdict::Ok {
        world.violation(Rule::MissedAlarm, "the configured container gets no rows".to_owned());
    }
    timeline.fail_over(&mut world);
    let mixed = mixed_containers(&world).into_iter().map(|container| format!("{container} has several layouts"));
    world.violations(Rule::MixedLayouts, mixed);
    world.judge()
}

#[test]
fn random_kernel_updates_store_every_list_and_mix_no_file() {
    use_variants(&Variant::ALL);
    run_random_worlds(DEFAULT_SEED_COUNT, draw, judge_kernels);
}
