//! A move stores every sample exactly once, as the table of expected loss in the manual promises.

use maestro::ldmsd::Verb;
use maestro::report::status::Verdict;
use maestro::util::Name;

use super::losses::{TICKS_US, trace_time};
use super::shape::{SHAPE, Shape};
use crate::harness::faults::FaultKind;
use crate::harness::final_checks::REST_US;
use crate::harness::scenarios::name;
use crate::harness::seeds::{chosen_seeds, run_seeds};
use crate::harness::variants::{Variant, in_each};
use crate::harness::world::{SECOND_US, World};

const DEFAULT_SEED_COUNT: usize = 12;
/// Seeds that once failed.
const REGRESSIONS: &[u64] = &[130, 59_684_879];
const INTERVALS_S: [u64; 7] = [2, 5, 10, 2, 10, 20, 60];
const EVENTS_PER_WORLD: usize = 3;
const EVENTS: [FaultKind; 6] = [
    FaultKind::Drained,
    FaultKind::Drained,
    FaultKind::Dead,
    FaultKind::Dead,
    FaultKind::Hanging,
    FaultKind::WithoutPower,
];

/// The most samples of one metric set that an event may lose, and store twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Cost {
    lost: usize,
    doubled: usize,
}

const NOTHING: Cost = Cost { lost: 0, doubled: 0 };

fn shape_of(seed: u64) -> Shape {
    Shape {
        nodes: 4,
        tops: 2,
        levels: [2, 3, 2, 1, 3][(seed / 2 % 5) as usize],
        is_auto: seed % 11 == 3,
        interval_us: INTERVALS_S[(seed / 5 % 7) as usize] * SECOND_US,
        reconnect_s: [20, 1][(seed / 4 % 2) as usize],
        ..SHAPE
    }
}

/// Returns the promised cost of an event that begins `phase_us` after a sample.
fn promised(shape: Shape, aggregator: &Name, event: FaultKind, phase_us: u64) -> Cost {
    let interval_s = shape.interval_us / SECOND_US;
    let doubled = usize::from(phase_us < TICKS_US);
    match event {
        FaultKind::Drained => NOTHING,
        FaultKind::Dead => Cost { lost: usize::from(interval_s < 5), doubled },
        _ if aggregator.starts_with("top") => Cost { lost: 6_u64.div_ceil(interval_s) as usize, doubled: 1 },
        _ if interval_s < 5 => Cost { lost: 2, doubled: 1 },
        _ => Cost { lost: usize::from(interval_s < 10), doubled },
    }
}

/// Runs until the moves since `begin_us` are over. Describes their cost if it exceeds `allowed`.
fn excess_cost(world: &mut World, shape: Shape, begin_us: u64, allowed: Cost) -> Option<String> {
    world.run_for(2 * shape.interval_us);
    let during_us = begin_us - shape.interval_us..world.now_us() - shape.interval_us;
    let lost = shape.lost(world, during_us.clone()).into_values().max_by_key(Vec::len)?;
    let doubled = shape.doubled(world, during_us).into_values().max_by_key(Vec::len)?;
    let times = |samples: &[u64]| samples.iter().copied().map(trace_time).collect::<Vec<_>>();
    (lost.len() > allowed.lost || doubled.len() > allowed.doubled)
        .then(|| format!("at {}: lost {:?}, doubled {:?}", trace_time(begin_us), times(&lost), times(&doubled)))
}

/// Runs for `us` microseconds, and returns the first status that claims a problem with the data.
fn false_alarm(world: &mut World, us: u64) -> Option<String> {
    let mut alarm = None;
    for _ in 0..us / SECOND_US {
        world.run_for(SECOND_US);
        let (verdict, sentence) = world.verdict();
        if verdict == Verdict::Critical || sentence.contains("not being collected") {
            alarm.get_or_insert(format!("at {}, the status is {verdict}: {sentence}", trace_time(world.now_us())));
        }
    }
    alarm
}

fn run_seed(seed: u64) -> Vec<String> {
    let shape = shape_of(seed);
    let mut world = shape.world(seed);
    world.settings.standby = seed.is_multiple_of(13);
    world.settings.max_handovers = if seed % 17 < 3 { 1 } else { 500 };
    if seed % 3 == seed / 3 % 3 {
        world.start_instances(3);
    }
    shape.settle(&mut world, 0);
    let mut failed = world.run_until_converged(REST_US);
    let aggregators = shape.all_aggregators();
    for _ in 0..EVENTS_PER_WORLD {
        let aggregator = &aggregators[world.random(0..aggregators.len() as u64) as usize];
        let event = EVENTS[world.random(0..EVENTS.len() as u64) as usize];
        // The moments just before and after a tick are the difficult ones.
        let anywhere_us = world.random(0..shape.interval_us);
        let near_tick_us = (shape.interval_us - 2 * SECOND_US + world.random(0..4 * SECOND_US)) % shape.interval_us;
        let phase_us = if world.random(0..2) == 0 { anywhere_us } else { near_tick_us };
        world.run_until((world.now_us() + shape.interval_us).next_multiple_of(shape.interval_us) + phase_us);

        let begin_us = world.now_us();
        world.begin_fault(aggregator, event);
        world.run_for(8 * SECOND_US);
        let mut problems = Vec::from_iter(false_alarm(&mut world, 2 * shape.interval_us));
        problems.extend(excess_cost(&mut world, shape, begin_us, promised(shape, aggregator, event, phase_us)));

        let return_us = world.now_us();
        world.recovers(aggregator, event);
        problems.extend(false_alarm(&mut world, 10 * SECOND_US + 2 * shape.interval_us));
        problems.extend(world.run_until_converged(REST_US));
        // A storing aggregator that wakes up stores again until maestro has stopped its producers.
        let has_woken = event == FaultKind::Hanging && aggregator.starts_with("top");
        let allowed = if has_woken { Cost { lost: 0, doubled: 2 } } else { NOTHING };
        problems.extend(excess_cost(&mut world, shape, return_us, allowed).map(|cost| format!("return {cost}")));
        failed.extend(problems.into_iter().map(|problem| format!("{aggregator} {event:?} {problem}")));
    }
    failed.extend(world.end());
    if !failed.is_empty() {
        let Shape { levels, is_auto, interval_us, .. } = shape;
        failed.push(format!("{} s, {levels} levels, auto: {is_auto}", interval_us / SECOND_US));
    }
    failed
}

#[test]
fn drains_failures_and_returns_cost_what_the_manual_promises() {
    run_seeds(&chosen_seeds(DEFAULT_SEED_COUNT, REGRESSIONS), run_seed);
}

#[test]
fn standby_that_awaits_its_tick_raises_no_alarm() {
    in_each(&[Variant::Sets], || run_seeds(&[130], run_seed));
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
        let mut failures = Shape { tops: 2, ..SHAPE }.unexcused(&world, during_us, &[]);
        failures.extend(world.end());
        failures
    });
}

#[test]
fn drain_that_ends_before_the_next_tick_costs_nothing() {
    run_seeds(&[0, 1, 2], |seed| {
        let mut world = SHAPE.world(seed);
        SHAPE.settle(&mut world, 6 * SECOND_US);
        let begin_us = world.now_us();
        world.drain(&name("agg-1"));
        world.run_for(4 * SECOND_US);
        world.undrain(&name("agg-1"));
        let mut failures = world.run_until_converged(REST_US);
        failures.extend(excess_cost(&mut world, SHAPE, begin_us, NOTHING));
        failures.extend(world.end());
        failures
    });
}

#[test]
fn restart_of_the_only_aggregator_stores_no_sample_twice() {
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
        let mut failures = Vec::from_iter(excess_cost(&mut world, shape, begin_us, NOTHING));
        failures.extend(world.end());
        failures
    });
}

#[test]
fn hang_just_before_the_end_of_a_handover_stores_no_sample_twice() {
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
        let mut failures = Vec::from_iter(excess_cost(&mut world, shape, begin_us, NOTHING));
        failures.extend(world.end());
        failures
    });
}

#[test]
fn hang_after_the_first_sample_of_a_move_stores_no_sample_twice() {
    run_seeds(&[0, 1], |seed| {
        let shape = Shape { tops: 2, interval_us: 60 * SECOND_US, ..SHAPE };
        let mut world = shape.world(seed);
        shape.settle(&mut world, 20 * SECOND_US);
        world.kill(&name(["top-1", "top-2"][seed as usize]));
        world.run_for(shape.interval_us);
        let begin_us = world.now_us();
        world.hang(&name("agg-1"));
        world.run_for(shape.interval_us);
        let mut failures = Vec::from_iter(excess_cost(&mut world, shape, begin_us, NOTHING));
        failures.extend(world.end());
        failures
    });
}
