//! Temporary updaters overload no aggregator, even one that is ten times slower than maestro assumes.

use maestro::simulation::daemon::{LdmsVersion, SetCosts};
use serde::{Deserialize, Serialize};

use super::{rows_by_tick, with_many_sets};
use crate::harness::faults::FaultKind;
use crate::harness::judgement::{Judgement, Rule};
use crate::harness::replay::Scenario;
use crate::harness::scenarios::name;
use crate::harness::seeds::{Dice, run_random_worlds};
use crate::harness::shape::{SHAPE, Shape};
use crate::harness::timeline::Time;
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{SECOND_US, World};

const SETS_PER_NODE: usize = 550;
/// The work of a store in one interval, in multiples of its regular work: ten for the temporary updaters, and the rest
/// for the regular tick, the lookups and the listings.
const MAX_WORK_FACTOR: u64 = 20;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SlowSite {
    shape: Shape,
    variant: Variant,
    latencies: u64,
    /// How many times as long as measured the aggregators take for a metric set.
    slowness: u64,
    /// What happens to the first aggregator.
    fault: FaultKind,
    /// The time from a sample to the start, and to the fault.
    phase: Time,
}

impl Scenario for SlowSite {
    fn smaller(&self) -> Vec<SlowSite> {
        (1..self.slowness).map(|slowness| SlowSite { slowness, ..self.clone() }).collect()
    }
}

impl SlowSite {
    fn costs(&self) -> SetCosts {
        let SetCosts { lookup_us, fetch_us, store_us, deletion_us, listing_us, entry_us, match_ns } =
            SetCosts::MEASURED;
        let [lookup_us, fetch_us, store_us, deletion_us, listing_us, entry_us, match_ns] =
            [lookup_us, fetch_us, store_us, deletion_us, listing_us, entry_us, match_ns]
                .map(|cost| cost * self.slowness);
        SetCosts { lookup_us, fetch_us, store_us, deletion_us, listing_us, entry_us, match_ns }
    }
}

fn draw(seed: u64) -> SlowSite {
    let mut dice = Dice::new(seed);
    let (interval_us, levels) = (dice.pick(&[10, 20, 30, 60]) * SECOND_US, dice.pick(&[1, 2, 2, 3]));
    SlowSite {
        shape: Shape { nodes: 4, aggregators: 2, tops: if levels == 1 { 2 } else { 1 }, interval_us, levels, ..SHAPE },
        variant: Variant::choose(seed),
        latencies: seed,
        slowness: dice.pick(&[1, 3, 10, 10]),
        fault: dice.pick(&[FaultKind::Drained, FaultKind::Dead, FaultKind::Dead, FaultKind::Hanging]),
        phase: Time { us: dice.roll(0..interval_us) },
    }
}

pub(crate) fn judge_slow_site(site: &SlowSite) -> Judgement {
    let Shape { interval_us, nodes, .. } = site.shape;
    let (sets, aggregators) = (nodes * SETS_PER_NODE, site.shape.all_aggregators());
    let cluster = with_many_sets(site.shape, SETS_PER_NODE);
    let mut world = World::in_variant(site.latencies, LdmsVersion::V45, site.variant, cluster);
    world.set_costs(&aggregators.iter().map(|each| (each.clone(), site.costs())).collect());
    world.run_to_phase(interval_us, site.phase.us);
    world.start_maestro();
    let store = name(&format!("top-{}", site.shape.tops));
    let regular_us = (site.costs().fetch_us + site.costs().store_us) * sets as u64;
    let run_for_an_interval = |world: &mut World| {
        let before_us = world.network.worked_us(world.host(&store));
        let alarms = world.watch_for_alarms(interval_us);
        let factor = (world.network.worked_us(world.host(&store)) - before_us) / regular_us;
        if factor > MAX_WORK_FACTOR {
            world.violation(Rule::Overload, format!("{store} has done {factor} times its regular work"));
        }
        alarms
    };
    let mut alarms: Vec<String> = (0..5).flat_map(|_| run_for_an_interval(&mut world)).collect();
    alarms.extend(world.reported_down(0));
    let fault_us = world.now_us();
    world.inject(site.fault.into(), &aggregators[..1]);
    for _ in 0..5 {
        run_for_an_interval(&mut world);
    }
    alarms.extend(world.reported_down(fault_us).into_iter().filter(|line| !line.contains(aggregators[0].as_str())));
    world.violations(Rule::FalseAlarm, alarms);

    let rows = rows_by_tick(&world);
    let ticks = (fault_us / interval_us - 2..fault_us / interval_us + 5).map(|tick| tick * interval_us);
    let counts: Vec<usize> =
        ticks.map(|tick_us| rows.range(tick_us..tick_us + interval_us).map(|(_, count)| count).sum()).collect();
    if counts.iter().any(|count| *count < sets) {
        world.violation(Rule::LostBeyondTable, format!("rows of {sets} sets: {counts:?}"));
    }
    // A failure during a tick leaves that tick in doubt.
    if counts.iter().filter(|count| **count > sets).count() > usize::from(site.fault != FaultKind::Drained) {
        world.violation(Rule::DoubledBeyondTable, format!("rows of {sets} sets: {counts:?}"));
    }
    world.judge_without_routes()
}

#[test]
pub(crate) fn random_slow_aggregators_are_started_and_replaced_without_overload() {
    use_variants(&[Variant::Peers, Variant::Advertise]);
    run_random_worlds(8, draw, judge_slow_site);
}

#[test]
fn first_lookups_of_a_slow_store_are_no_failure() {
    let shape = Shape { nodes: 2, aggregators: 2, ..SHAPE };
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, with_many_sets(shape, 5_000));
    world.set_costs(&[(name("top-1"), SetCosts { lookup_us: 800, ..SetCosts::MEASURED })].into());
    // No wait is free this late in the interval.
    world.run_to_phase(shape.interval_us, 13 * SECOND_US);
    world.start_maestro();
    assert_eq!(world.watch_for_alarms(30 * SECOND_US), [""; 0]);
    assert_eq!(world.reported_down(0), [""; 0]);
    world.skip_convergence_check();
}
