//! A move stores every sample exactly once, as the table of expected loss in the manual promises.

use maestro::ldmsd::Verb;
use maestro::report::status::Verdict;

use crate::harness::clusters::Layout;
use crate::harness::faults::FaultKind;
use crate::harness::final_checks::REST_US;
use crate::harness::judgement::{Judgement, Rule};
use crate::harness::random_worlds::VERSIONS;
use crate::harness::scenarios::name;
use crate::harness::seeds::{Dice, run_random_worlds, run_seeds};
use crate::harness::shape::{SHAPE, Shape};
use crate::harness::timeline::{Incident, Time, Timeline};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{BEGIN_US, MS_US, SECOND_US, World};

const DEFAULT_SEED_COUNT: usize = 12;
/// The status may report a loss for this long after a fault or its failover has begun.
const ALARM_US: u64 = 8 * SECOND_US;
const INTERVALS_MS: [u64; 9] = [2_000, 5_000, 10_000, 2_000, 10_000, 20_000, 60_000, 1_000, 250];
const EVENTS_PER_WORLD: usize = 3;
const EVENTS: [FaultKind; 6] = [
    FaultKind::Drained,
    FaultKind::Drained,
    FaultKind::Dead,
    FaultKind::Dead,
    FaultKind::Hanging,
    FaultKind::WithoutPower,
];

fn shape_of(seed: u64) -> Shape {
    let levels = [2, 3, 2, 1, 3][(seed / 2 % 5) as usize];
    let interval_us = INTERVALS_MS[(seed / 5 % 9) as usize] * MS_US;
    // Each `auto` level adds 100 ms to the offset. If that reaches the interval, a real ldmsd skips ticks at rest.
    let fits_auto_offsets = levels as u64 * 100 * MS_US < interval_us;
    Shape {
        nodes: 4,
        tops: 2,
        levels,
        is_auto: seed % 11 == 3 && fits_auto_offsets,
        interval_us,
        reconnect_s: [20, 1][(seed / 4 % 2) as usize],
        ..SHAPE
    }
}

/// Runs until the moves since `begin_us` are over. Describes their cost, if they have any.
fn any_cost(world: &mut World, shape: Shape, begin_us: u64) -> Option<String> {
    world.run_for(2 * shape.interval_us);
    let during_us = begin_us - shape.interval_us..world.now_us() - shape.interval_us;
    let lost = shape.lost(world, during_us.clone()).into_values().max_by_key(Vec::len)?;
    let doubled = shape.doubled(world, during_us).into_values().max_by_key(Vec::len)?;
    let times = |samples: &[u64]| samples.iter().copied().map(World::seconds_at).collect::<Vec<_>>();
    (!lost.is_empty() || !doubled.is_empty()).then(|| format!("lost {:?}, doubled {:?}", times(&lost), times(&doubled)))
}

/// Draws events that are far enough apart for the table to apply to each.
fn draw(seed: u64) -> Timeline {
    let (shape, mut dice) = (shape_of(seed), Dice::new(seed));
    let interval_us = shape.interval_us;
    let mut timeline = Timeline::new(seed, VERSIONS[seed as usize % 3], Layout::Shape(shape));
    timeline.standby = seed.is_multiple_of(13);
    timeline.max_handovers = (seed % 17 < 3).then_some(1);
    timeline.three_instances = seed % 3 == seed / 3 % 3;
    let mut calm_us = 40 * SECOND_US + 7 * interval_us;
    for earlier in 0..EVENTS_PER_WORLD as u64 {
        // The moments just before and after a tick are the difficult ones.
        let near_tick_us = (8 * interval_us - 2 * SECOND_US + dice.roll(0..4 * SECOND_US)) % interval_us;
        let phase_us = if dice.one_in(2) { dice.roll(0..interval_us) } else { near_tick_us };
        let at_us = (BEGIN_US + calm_us).next_multiple_of(interval_us) - BEGIN_US + phase_us;
        let (fault, daemon, lasts_us) = if dice.one_in(7) {
            (FaultKind::Dead, name("node-1"), 10 * MS_US)
        } else {
            (dice.pick(&EVENTS), dice.pick(&shape.all_aggregators()), 12 * SECOND_US + 4 * interval_us)
        };
        timeline.faults.push(Incident::lasting(at_us, at_us + lasts_us, fault, vec![daemon]));
        // Each failure can double the return delay, and TCP's backoff can last as long as an outage.
        let backoff_us = if fault == FaultKind::WithoutPower { lasts_us } else { 0 };
        calm_us = at_us + lasts_us + backoff_us + ((5 * SECOND_US) << earlier) + 15 * SECOND_US + 6 * interval_us;
    }
    Timeline { healed: Time { us: calm_us }, ..timeline }
}

/// Also checks that the status claims no problem with the data, except right after a fault has begun.
pub(crate) fn judge_lone_events(timeline: &Timeline) -> Judgement {
    let mut has_failed = false;
    let world = timeline.play(|world| {
        let latest = timeline.faults.iter().rfind(|incident| incident.at.wall_us() <= world.now_us());
        let mut events = world.history.events.iter();
        let failover_us = events.rfind(|(_, event)| event.what.contains("is down")).map_or(0, |(at_us, _)| *at_us);
        let is_judged =
            latest.is_some_and(|incident| world.now_us() > incident.at.wall_us().max(failover_us) + ALARM_US);
        if is_judged && !has_failed {
            let (verdict, sentence) = world.verdict();
            has_failed = verdict == Verdict::Critical || sentence.replace(" being", "").contains("not collected");
            world.violations(Rule::FalseAlarm, has_failed.then(|| format!("the status is {verdict}: {sentence}")));
        }
    });
    timeline.finish(world)
}

#[test]
pub(crate) fn drains_failures_and_returns_cost_what_the_manual_promises() {
    use_variants(&[Variant::Aliased, Variant::Sets, Variant::Peers, Variant::Advertise]);
    run_random_worlds(DEFAULT_SEED_COUNT, |seed| draw(seed).among_bystanders(), judge_lone_events);
}

/// Returns a world in which the sets of `aggregator` have moved, and are waiting for the next tick of the stores.
fn world_awaiting_a_tick(seed: u64, aggregator: &str, event: FaultKind) -> World {
    let mut world = Shape { tops: 2, levels: 2 + seed as usize % 2, ..SHAPE }.world(seed);
    SHAPE.settle(&mut world, 6 * SECOND_US);
    world.begin_fault(&name(aggregator), event);
    world.run_for(4 * SECOND_US);
    world
}

const MOVES: [(&str, FaultKind); 3] =
    [("agg-1", FaultKind::Drained), ("agg-1", FaultKind::Dead), ("top-1", FaultKind::Dead)];

#[test]
fn maestro_fetches_the_pending_samples_before_it_exits() {
    use_variants(&[Variant::Peers, Variant::Advertise, Variant::Aliased, Variant::Sets]);
    run_seeds(&[0, 1, 2], |seed| {
        let (aggregator, event) = MOVES[seed as usize];
        let mut world = world_awaiting_a_tick(seed, aggregator, event);
        let exit_us = world.exit_maestro();
        let mut failures = Shape { tops: 2, ..SHAPE }.excess_losses(&mut world, 0);
        assert!(exit_us < 3 * SECOND_US, "{exit_us}");
        assert!(world.updaters_on(&name("top-2")).keys().all(|updater| !updater.starts_with("boost-")));
        failures.extend(world.end());
        failures
    });
}

#[test]
fn new_maestro_fetches_the_samples_that_a_killed_one_left_pending() {
    use_variants(&[Variant::Aliased, Variant::Sets, Variant::Peers, Variant::Advertise]);
    run_seeds(&[0, 1, 2, 3, 4, 5], |seed| {
        let (aggregator, event) = MOVES[seed as usize % 3];
        let mut world = world_awaiting_a_tick(seed, aggregator, event);
        let begin_us = world.now_us();
        world.stop_maestro();
        // The new maestro starts before the missed tick, or after it.
        world.run_for([1, 14][seed as usize / 3] * SECOND_US);
        world.start_maestro();
        world.run_for(3 * SHAPE.interval_us);
        let during_us = begin_us..world.now_us() - SHAPE.interval_us;
        let mut failures = Shape { tops: 2, ..SHAPE }.lost_beyond(&world, during_us, 0);
        failures.extend(world.end());
        failures
    });
}

#[test]
fn drain_that_ends_before_the_next_tick_costs_nothing() {
    use_variants(&[Variant::Peers, Variant::Advertise, Variant::Aliased, Variant::Sets]);
    run_seeds(&[0, 1, 2], |seed| {
        let mut world = SHAPE.world(seed);
        SHAPE.settle(&mut world, 6 * SECOND_US);
        let begin_us = world.now_us();
        world.drain(&name("agg-1"));
        world.run_for(4 * SECOND_US);
        world.undrain(&name("agg-1"));
        world.converge(REST_US);
        let mut failures = Vec::from_iter(any_cost(&mut world, SHAPE, begin_us));
        failures.extend(world.end());
        failures
    });
}

#[test]
fn restart_of_the_only_aggregator_stores_no_sample_twice() {
    use_variants(&[Variant::Advertise, Variant::Aliased, Variant::Sets, Variant::Peers]);
    run_seeds(&[0, 1, 2, 3], |seed| {
        let shape = Shape { aggregators: 1, reconnect_s: [1, 120][seed as usize % 2], ..SHAPE };
        let aggregator = name(["agg-1", "top-1"][seed as usize / 2]);
        let mut world = shape.world(seed);
        shape.settle(&mut world, 2 * SECOND_US);
        let begin_us = world.now_us();
        world.kill(&aggregator);
        world.run_for(SECOND_US);
        world.restart(&aggregator);
        world.run_for(shape.interval_us);
        let mut failures = Vec::from_iter(any_cost(&mut world, shape, begin_us));
        failures.extend(world.end());
        failures
    });
}

#[test]
fn hang_just_before_the_end_of_a_handover_stores_no_sample_twice() {
    use_variants(&[Variant::Aliased, Variant::Sets, Variant::Peers, Variant::Advertise]);
    run_seeds(&[0, 1, 2], |seed| {
        let shape = Shape { levels: 3, tops: 2, ..SHAPE };
        let handing_over = || {
            let mut world = shape.world(seed);
            shape.settle(&mut world, 2 * SECOND_US);
            world.drain(&name("agg-2"));
            shape.settle(&mut world, 2 * SECOND_US);
            world.undrain(&name("agg-2"));
            world
        };
        // Worlds are deterministic, so a run without the hang gives the time of the handover's `prdcr_stop`.
        let mut first = handing_over();
        let begin_us = first.now_us();
        first.run_for(shape.interval_us);
        first.skip_convergence_check();
        let stops = first.history.commands_since(begin_us).filter(|sent| sent.command.verb == Verb::PrdcrStop);
        let stop = stops.min_by_key(|sent| sent.at_us).unwrap();

        let mut world = handing_over();
        world.run_until(stop.at_us - 1);
        world.hang(&stop.daemon);
        world.run_for(shape.interval_us);
        let mut failures = Vec::from_iter(any_cost(&mut world, shape, begin_us));
        failures.extend(world.end());
        failures
    });
}

#[test]
fn hang_after_the_first_sample_of_a_move_stores_no_sample_twice() {
    use_variants(&[Variant::Aliased, Variant::Sets, Variant::Peers, Variant::Advertise]);
    run_seeds(&[0, 1], |seed| {
        let shape = Shape { tops: 2, interval_us: 60 * SECOND_US, ..SHAPE };
        let mut world = shape.world(seed);
        shape.settle(&mut world, 20 * SECOND_US);
        world.kill(&name(["top-1", "top-2"][seed as usize]));
        world.run_for(shape.interval_us);
        let begin_us = world.now_us();
        world.hang(&name("agg-1"));
        world.run_for(shape.interval_us);
        let mut failures = Vec::from_iter(any_cost(&mut world, shape, begin_us));
        failures.extend(world.end());
        failures
    });
}
