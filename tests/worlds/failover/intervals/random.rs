//! Injects a fault into a random site, and a second fault at a random moment of the resulting moves or of the recovery.

use std::ops::Range;

use maestro::ldmsd::Verb;
use maestro::util::Name;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::losses::{Allowance, TICKS_US, trace_time};
use super::shape::{SHAPE, Shape, names};
use crate::harness::excuses::HANDOVER_GAP_US;
use crate::harness::faults::FaultKind;
use crate::harness::history::Sent;
use crate::harness::seeds::{chosen_seeds, run_seeds_with_loss_limits};
use crate::harness::world::{MS_US, SECOND_US, World};

const DEFAULT_SEED_COUNT: usize = 14;
/// Seeds that once failed.
const REGRESSIONS: &[u64] = &[6, 185, 265, 348, 375, 100_031, 100_087];
const INTERVALS_MS: [u64; 8] = [250, 1_000, 1_000, 2_000, 5_000, 10_000, 20_000, 60_000];
const FAILURES: [FaultKind; 4] =
    [FaultKind::Dead, FaultKind::Hanging, FaultKind::WithoutNetwork, FaultKind::WithoutPower];
/// A failure costs the samples of this period.
const FAILOVER_US: u64 = 4 * SECOND_US;
/// The period whose samples are lost if an unresponsive aggregator has no downstream aggregator to confirm the failure.
const UNWITNESSED_FAILOVER_US: u64 = 6 * SECOND_US;
/// The longest time between two attempts of maestro to reach a sampler.
const SAMPLER_RETRY_US: u64 = 5 * SECOND_US;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Fault(FaultKind),
    Pause,
}

/// A fault or an operator's command that affects one daemon for a while.
#[derive(Debug, Clone)]
struct Episode {
    daemon: Name,
    kind: Kind,
    begin_us: u64,
    end_us: u64,
}

impl Episode {
    fn is_failure(&self) -> bool {
        matches!(self.kind, Kind::Fault(fault) if FAILURES.contains(&fault))
    }

    fn level(&self) -> &str {
        self.daemon.split('-').next().unwrap()
    }
}

fn pick<T: Clone>(random: &mut StdRng, choices: &[T]) -> T {
    choices[random.random_range(0..choices.len())].clone()
}

fn shape_of(seed: u64) -> Shape {
    Shape {
        nodes: 4,
        aggregators: if seed % 11 < 4 { 2 } else { 3 },
        tops: 2,
        interval_us: INTERVALS_MS[seed as usize % INTERVALS_MS.len()] * MS_US,
        reconnect_s: [20, 1, 20, 5, 120][seed as usize % 5],
        advertises: seed % 7 < 2,
        ..SHAPE
    }
}

/// Returns a world that has started, and has run to a random moment of its interval.
fn settled_world(seed: u64, shape: Shape) -> World {
    let mut world = shape.world(seed);
    world.settings.standby = seed.is_multiple_of(13);
    let phase_us = world.random(0..shape.interval_us);
    shape.settle(&mut world, phase_us);
    world
}

/// Draws an episode for one of `daemons`.
fn draw_episode(random: &mut StdRng, daemons: &[Name], begin_us: u64) -> Episode {
    let daemon = pick(random, daemons);
    let kind = match random.random_range(0..8) {
        _ if daemon.starts_with("node") => Kind::Fault(pick(random, &FAILURES)),
        0 => Kind::Pause,
        1 | 2 => Kind::Fault(FaultKind::Drained),
        _ => Kind::Fault(pick(random, &FAILURES)),
    };
    let longest_us = pick(random, &[3 * SECOND_US, 40 * SECOND_US]);
    Episode { daemon, kind, begin_us, end_us: begin_us + random.random_range(100 * MS_US..longest_us) }
}

/// Draws two episodes. A trial run of the first shows when maestro starts and stops producers, and the second begins
/// close to one of these times.
fn draw_episodes(seed: u64, shape: Shape) -> [Episode; 2] {
    let random = &mut StdRng::seed_from_u64(seed);
    let mut rehearsal = settled_world(seed, shape);
    let mut daemons = [names("agg", shape.aggregators), names("top", shape.tops), names("node", 1)].concat();
    let first = draw_episode(random, &daemons, rehearsal.now_us());
    run_episodes(&mut rehearsal, std::slice::from_ref(&first));
    rehearsal.run_for(20 * SECOND_US);
    rehearsal.skip_convergence_check();

    let commands = rehearsal.history.commands_since(first.begin_us);
    let moves = commands.filter(|sent| matches!(sent.command.verb, Verb::PrdcrStartRegex | Verb::PrdcrStop));
    let moments: Vec<u64> = moves.map(|sent| sent.at_us).chain([first.begin_us, first.end_us]).collect();
    let spread_us = pick(random, &[200 * MS_US, 2 * SECOND_US, 6 * SECOND_US]);
    let begin_us = pick(random, &moments) - spread_us / 4 + random.random_range(0..spread_us);
    let begin_us = begin_us.max(first.begin_us + 1);
    if begin_us <= first.end_us {
        daemons.retain(|daemon| *daemon != first.daemon);
    }
    let mut second = draw_episode(random, &daemons, begin_us);
    // A storing daemon of the development branch crashes if it wakes up to a stop that was sent as it began to hang.
    if rehearsal.is_development_branch() && second.level() == "top" && second.kind == Kind::Fault(FaultKind::Hanging) {
        second.kind = Kind::Fault(FaultKind::WithoutPower);
    }
    [first, second]
}

fn run_episodes(world: &mut World, episodes: &[Episode]) {
    let mut steps: Vec<(u64, &Episode)> =
        episodes.iter().flat_map(|episode| [(episode.begin_us, episode), (episode.end_us, episode)]).collect();
    steps.sort_by_key(|(at_us, _)| *at_us);
    for (at_us, Episode { daemon, kind, begin_us, .. }) in steps {
        world.run_until(at_us);
        match *kind {
            Kind::Fault(fault) if at_us == *begin_us => world.begin_fault(daemon, fault),
            Kind::Fault(fault) => world.recovers(daemon, fault),
            Kind::Pause if at_us == *begin_us => world.pause_daemons(Some(daemon)),
            Kind::Pause => world.end_pauses(),
        }
    }
}

/// Returns the losses that the manual permits for a failure. `other` is the other episode of the world.
fn allowance(world: &World, shape: Shape, failure: &Episode, other: &Episode) -> Allowance {
    let interval_us = shape.interval_us;
    // The newest sample may still be on its way.
    let from_us = failure.begin_us - SECOND_US;
    if failure.level() == "node" {
        let is_start = |daemon: &Name, verb: Verb| *daemon == failure.daemon && verb == Verb::Start;
        let starts =
            world.history.commands_since(failure.end_us).filter(|sent| is_start(&sent.daemon, sent.command.verb));
        let sampling_us = starts.map(|sent| sent.at_us).min().unwrap_or(failure.end_us + SAMPLER_RETRY_US);
        // TCP backoff can delay a connection attempt that began during the outage by the duration of the outage.
        let is_cut_off = failure.kind == Kind::Fault(FaultKind::WithoutNetwork);
        let may_be_in_backoff = (is_cut_off && shape.advertises) || other.daemon == failure.daemon;
        let sampling_us = sampling_us + if may_be_in_backoff { failure.end_us - failure.begin_us } else { 0 };
        // A sample waits in its set only until the next one is taken.
        let until_us = sampling_us + UNWITNESSED_FAILOVER_US.saturating_sub(interval_us);
        return Allowance { node: Some(failure.daemon.clone()), during_us: from_us..until_us, samples: u64::MAX };
    }
    let overlaps = other.begin_us < failure.end_us + FAILOVER_US && failure.begin_us < other.end_us + FAILOVER_US;
    let unlimited = |until_us| Allowance { node: None, during_us: from_us..until_us, samples: u64::MAX };
    // maestro cannot make a paused daemon connect, disconnect or fetch sooner.
    if overlaps && other.kind == Kind::Pause && (other.level() == "top" || other.daemon == failure.daemon) {
        return unlimited(other.end_us.max(failure.begin_us) + 2 * FAILOVER_US);
    }
    let is_other_unavailable = other.kind != Kind::Fault(FaultKind::Drained) && other.daemon != failure.daemon;
    let is_pair = other.level() == failure.level() && (failure.level() == "top" || shape.aggregators == 2);
    if overlaps && is_pair && is_other_unavailable {
        // When an aggregator stops responding, maestro also waits a few seconds for the rest of its group.
        return unlimited(failure.end_us.min(other.end_us).max(failure.begin_us) + 3 * FAILOVER_US);
    }
    let is_unwitnessed = failure.level() == "top" && failure.kind != Kind::Fault(FaultKind::Dead);
    let gap_us = if is_unwitnessed { UNWITNESSED_FAILOVER_US } else { FAILOVER_US };
    let until_us = failure.begin_us + 2 * gap_us;
    Allowance { node: None, during_us: from_us..until_us, samples: gap_us.div_ceil(interval_us) }
}

/// Returns the losses permitted for handovers, which lose samples only at intervals below a second.
fn handover_allowances(world: &World, shape: Shape, since_us: u64) -> Vec<Allowance> {
    let stops = world.history.commands_since(since_us).filter(|sent| sent.command.verb == Verb::PrdcrStop);
    let allowance = |at_us: u64| Allowance {
        node: None,
        during_us: at_us - SECOND_US..at_us + 2 * HANDOVER_GAP_US,
        samples: HANDOVER_GAP_US / shape.interval_us,
    };
    stops.filter(|_| shape.interval_us < SECOND_US).map(|sent| allowance(sent.at_us)).collect()
}

/// Returns the losses of the reconnections that protect a handover right after another move.
fn reconnection_allowances(world: &World, since_us: u64) -> Vec<Allowance> {
    let commands = |verb| world.history.commands_since(since_us).filter(move |sent| sent.command.verb == verb);
    let is_undone = |stop: &&Sent| {
        let soon = stop.at_us..stop.at_us + 100 * MS_US;
        commands(Verb::PrdcrStartRegex).any(|start| start.daemon == stop.daemon && soon.contains(&start.at_us))
    };
    let stops = commands(Verb::PrdcrStop).filter(|sent| sent.daemon.starts_with("top")).filter(is_undone);
    stops.map(|stop| Allowance { node: None, during_us: stop.at_us..stop.at_us + SECOND_US, samples: 1 }).collect()
}

/// Describes the reported loss if it is off by more than one sample for each sampler and failure.
fn miscount(world: &World, shape: Shape, episodes: &[Episode], during_us: Range<u64>) -> Option<String> {
    let lost: usize = shape.lost(world, during_us).values().map(Vec::len).sum();
    let reported: u64 = world.history.events.iter().filter_map(|(_, event)| Some(event.gap.as_ref()?.samples)).sum();
    let tolerance = shape.nodes * episodes.iter().filter(|episode| episode.is_failure()).count();
    // The losses of handovers at short intervals are not reported.
    let is_wrong = shape.interval_us >= SECOND_US && lost.abs_diff(reported as usize) > tolerance;
    is_wrong.then(|| format!("{lost} samples were lost, and {reported} reported"))
}

/// Describes the samples that were stored twice although maestro could know which tick the stores would miss.
fn duplicates(world: &World, shape: Shape, episodes: &[Episode; 2], during_us: Range<u64>) -> Option<String> {
    let [first, second] = episodes;
    // A second event finds maestro in doubt until the moves of the first are over.
    let overlaps = second.begin_us < first.end_us + 15 * SECOND_US + 2 * shape.interval_us;
    let allowed_for = |episode: &Episode| match episode.kind {
        Kind::Fault(FaultKind::Drained) => 0,
        Kind::Pause => usize::MAX * usize::from(overlaps),
        Kind::Fault(fault) if episode.level() == "top" && fault != FaultKind::Dead => 3,
        Kind::Fault(_) if overlaps || episode.level() == "node" => 2,
        Kind::Fault(_) => usize::from(episode.begin_us % shape.interval_us < TICKS_US),
    };
    let allowed = allowed_for(first).saturating_add(allowed_for(second));
    let (node, doubled) = shape.doubled(world, during_us).into_iter().max_by_key(|(_, doubled)| doubled.len())?;
    let times: Vec<String> = doubled.into_iter().map(trace_time).collect();
    (shape.interval_us >= 2 * SECOND_US && times.len() > allowed)
        .then(|| format!("{node} is stored twice at {times:?}"))
}

fn run_seed(seed: u64) -> Vec<String> {
    let shape = shape_of(seed);
    let episodes = draw_episodes(seed, shape);
    let mut world = settled_world(seed, shape);
    run_episodes(&mut world, &episodes);
    world.run_for(30 * SECOND_US + 2 * shape.interval_us);

    let [first, second] = &episodes;
    let failures = [(first, second), (second, first)].into_iter().filter(|(episode, _)| episode.is_failure());
    let mut allowances: Vec<Allowance> = failures.map(|(one, other)| allowance(&world, shape, one, other)).collect();
    allowances.extend(handover_allowances(&world, shape, first.begin_us));
    allowances.extend(reconnection_allowances(&world, first.begin_us));
    let during_us = first.begin_us - shape.interval_us..world.now_us() - 5 * SECOND_US;
    let mut failed = shape.unexcused(&world, during_us.clone(), &allowances);
    failed.truncate(2);
    failed.extend(duplicates(&world, shape, &episodes, during_us.clone()));
    // The outages of samplers are not counted, and the count misses sets that move away during a failure.
    if episodes.iter().all(|episode| episode.level() != "node" && episode.kind != Kind::Fault(FaultKind::Drained)) {
        failed.extend(miscount(&world, shape, &episodes, during_us));
    }
    failed.extend(world.end());
    if !failed.is_empty() {
        let describe = |one: &Episode| {
            format!("{} {:?} {}..{}", one.daemon, one.kind, trace_time(one.begin_us), trace_time(one.end_us))
        };
        let Shape { interval_us, reconnect_s, advertises, .. } = shape;
        let settings = format!("{} ms, reconnect {reconnect_s} s, advertises: {advertises}", interval_us / MS_US);
        failed.push(format!("{settings}; {}; {}", describe(first), describe(second)));
    }
    failed
}

#[test]
fn two_faults_cost_no_more_than_the_manual_promises() {
    run_seeds_with_loss_limits(&chosen_seeds(DEFAULT_SEED_COUNT, REGRESSIONS), run_seed);
}
