//! Injects a fault into a random site, and a second fault at a random moment of the resulting moves or of the recovery.

use std::ops::Range;

use maestro::ldmsd::Verb;
use maestro::util::Name;

use super::losses::{Allowance, TICKS_US};
use crate::harness::clusters::Layout;
use crate::harness::excuses::HANDOVER_GAP_US;
use crate::harness::faults::{Fault, FaultKind};
use crate::harness::history::Sent;
use crate::harness::judgement::{Judgement, Rule};
use crate::harness::ldmsd_defects::LdmsdDefect;
use crate::harness::random_worlds::VERSIONS;
use crate::harness::seeds::{Dice, run_random_worlds};
use crate::harness::shape::{SHAPE, Shape, names};
use crate::harness::timeline::{Incident, Time, Timeline};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{BEGIN_US, MS_US, SECOND_US, World};

const DEFAULT_SEED_COUNT: usize = 14;
const INTERVALS_MS: [u64; 8] = [250, 1_000, 1_000, 2_000, 5_000, 10_000, 20_000, 60_000];
/// A failure costs the samples of this period.
const FAILOVER_US: u64 = 4 * SECOND_US;
/// The period whose samples are lost if an unresponsive aggregator has no downstream aggregator to confirm the failure.
const UNWITNESSED_FAILOVER_US: u64 = 6 * SECOND_US;
/// The longest time between two attempts of maestro to reach a sampler.
const SAMPLER_RETRY_US: u64 = 5 * SECOND_US;

/// A fault or an operator's command that affects one daemon for a while.
#[derive(Debug, Clone)]
struct Episode {
    daemon: Name,
    kind: Fault,
    begin_us: u64,
    end_us: u64,
}

impl Episode {
    fn of(incident: &Incident) -> Episode {
        let (begin_us, end_us) = (incident.at.wall_us(), incident.until.unwrap().wall_us());
        Episode { daemon: incident.on[0].clone(), kind: incident.fault, begin_us, end_us }
    }

    fn is_failure(&self) -> bool {
        matches!(self.kind, Fault::Daemon(fault) if FaultKind::FAILURES.contains(&fault))
    }

    fn level(&self) -> &str {
        self.daemon.split('-').next().unwrap()
    }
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

/// Draws a fault of one of `daemons`.
fn draw_incident(dice: &mut Dice, daemons: &[Name], at_us: u64) -> Incident {
    let daemon = dice.pick(daemons);
    let fault = match dice.roll(0..8) {
        0 if !daemon.starts_with("node") => Fault::Paused,
        1 | 2 if !daemon.starts_with("node") => FaultKind::Drained.into(),
        _ => dice.pick(&FaultKind::FAILURES).into(),
    };
    let longest_us = dice.pick(&[3 * SECOND_US, 40 * SECOND_US]);
    Incident::lasting(at_us, at_us + dice.roll(100 * MS_US..longest_us), fault, vec![daemon])
}

/// Draws two faults. The second begins close to a moment at which the first makes producers start or stop.
fn draw(seed: u64) -> Timeline {
    let (shape, mut dice) = (shape_of(seed), Dice::new(seed));
    let tick_after = |at_us: u64| (BEGIN_US + at_us).next_multiple_of(shape.interval_us) - BEGIN_US;
    let mut daemons = [names("agg", shape.aggregators), names("top", shape.tops), names("node", 1)].concat();
    let begin_us = tick_after(21 * SECOND_US + shape.interval_us) + dice.roll(0..shape.interval_us);
    let first = draw_incident(&mut dice, &daemons, begin_us);
    let end_us = first.until.unwrap().us;

    // Moves begin at once, after the detection of a hang, or after the return delay. They end two seconds later, or
    // after a tick.
    let move_us = dice.pick(&[begin_us, begin_us + 2 * SECOND_US, end_us, end_us + 5 * SECOND_US]);
    let moment_us = dice.pick(&[move_us, move_us + 2 * SECOND_US, tick_after(move_us + SECOND_US) + 500 * MS_US]);
    let spread_us = dice.pick(&[200 * MS_US, 2 * SECOND_US, 6 * SECOND_US]);
    let second_us = (moment_us - spread_us / 4 + dice.roll(0..spread_us)).max(begin_us + 1);
    if second_us <= end_us {
        daemons.retain(|daemon| *daemon != first.on[0]);
    }
    let second = draw_incident(&mut dice, &daemons, second_us);
    Timeline {
        standby: seed.is_multiple_of(13),
        healed: Time { us: end_us.max(second.until.unwrap().us) + 30 * SECOND_US + 2 * shape.interval_us },
        faults: vec![first, second],
        ..Timeline::new(seed, VERSIONS[seed as usize % 3], Layout::Shape(shape))
    }
}

/// Returns the losses that the manual permits for a failure. `other` is the other episode of the world.
fn allowance(world: &World, shape: Shape, failure: &Episode, other: Option<&Episode>) -> Allowance {
    let interval_us = shape.interval_us;
    // The newest sample may still be on its way.
    let from_us = failure.begin_us - SECOND_US;
    if failure.level() == "node" {
        // Its set takes the sample along, unless the last level has fetched it.
        let from_us = from_us.min(failure.begin_us - world.history.routes.last().unwrap().last_offset_us);
        let advertises = shape.advertises || Variant::ADVERTISING.contains(&world.variant);
        let is_start = |daemon: &Name, verb: Verb| *daemon == failure.daemon && verb == Verb::Start;
        let starts =
            world.history.commands_since(failure.end_us).filter(|sent| is_start(&sent.daemon, sent.command.verb));
        let sampling_us = starts.map(|sent| sent.at_us).min().unwrap_or(failure.end_us + SAMPLER_RETRY_US);
        // TCP backoff can delay a connection attempt that began during the outage by the duration of the outage.
        let is_cut_off = failure.kind == Fault::Daemon(FaultKind::WithoutNetwork);
        let may_be_in_backoff = (is_cut_off && advertises) || other.is_some_and(|other| other.daemon == failure.daemon);
        let sampling_us = sampling_us + if may_be_in_backoff { failure.end_us - failure.begin_us } else { 0 };
        // A sample waits in its set only until the next one is taken.
        let until_us = sampling_us + UNWITNESSED_FAILOVER_US.saturating_sub(interval_us);
        return Allowance { node: Some(failure.daemon.clone()), during_us: from_us..until_us, samples: u64::MAX };
    }
    let overlaps = |other: &&Episode| {
        other.begin_us < failure.end_us + FAILOVER_US && failure.begin_us < other.end_us + FAILOVER_US
    };
    if let Some(other) = other.filter(overlaps) {
        let unlimited = |until_us| Allowance { node: None, during_us: from_us..until_us, samples: u64::MAX };
        // maestro cannot make a paused daemon connect, disconnect or fetch sooner.
        if other.kind == Fault::Paused && (other.level() == "top" || other.daemon == failure.daemon) {
            return unlimited(other.end_us.max(failure.begin_us) + 2 * FAILOVER_US);
        }
        let is_other_unavailable = other.kind != Fault::Daemon(FaultKind::Drained) && other.daemon != failure.daemon;
        let is_pair = other.level() == failure.level() && (failure.level() == "top" || shape.aggregators == 2);
        if is_pair && is_other_unavailable {
            // When an aggregator stops responding, maestro also waits a few seconds for the rest of its group.
            return unlimited(failure.end_us.min(other.end_us).max(failure.begin_us) + 3 * FAILOVER_US);
        }
    }
    let is_unwitnessed = failure.level() == "top" && failure.kind != Fault::Daemon(FaultKind::Dead);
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
    // Beside a loss that is reported as unknown, the others are a lower bound.
    let is_partial = world.history.events.iter().any(|(_, event)| event.is_loss_unknown);
    let error = if is_partial { (reported as usize).saturating_sub(lost) } else { lost.abs_diff(reported as usize) };
    // The losses of handovers at short intervals are not reported.
    let is_wrong = shape.interval_us >= SECOND_US && error > tolerance;
    is_wrong.then(|| format!("{lost} samples were lost, and {reported} reported"))
}

/// Describes the samples that were stored twice although maestro could know which tick the stores would miss.
fn duplicates(world: &World, shape: Shape, episodes: &[Episode], during_us: Range<u64>) -> Option<String> {
    // A second event finds maestro in doubt until the moves of the first are over.
    let overlaps =
        episodes.windows(2).any(|pair| pair[1].begin_us < pair[0].end_us + 15 * SECOND_US + 2 * shape.interval_us);
    let allowed_for = |episode: &Episode| match episode.kind {
        Fault::Daemon(FaultKind::Drained) => 0,
        Fault::Paused => usize::MAX * usize::from(overlaps),
        Fault::Daemon(fault) if episode.level() == "top" && fault != FaultKind::Dead => 3,
        _ if overlaps || episode.level() == "node" => 2,
        _ => usize::from(episode.begin_us % shape.interval_us < TICKS_US),
    };
    let allowed = episodes.iter().map(allowed_for).fold(0, usize::saturating_add);
    let (node, doubled) = shape.doubled(world, during_us).into_iter().max_by_key(|(_, doubled)| doubled.len())?;
    let times: Vec<f64> = doubled.into_iter().map(World::seconds_at).collect();
    (shape.interval_us >= 2 * SECOND_US && times.len() > allowed)
        .then(|| format!("{node} is stored twice at {times:?}"))
}

/// Also applies the tighter ceilings that hold for two faults, and checks the reported loss.
pub(crate) fn judge_two_faults(timeline: &Timeline) -> Judgement {
    let Layout::Shape(shape) = timeline.cluster else { panic!("the cluster must be a `Shape`") };
    let episodes: Vec<Episode> = timeline.faults.iter().map(Episode::of).collect();
    let mut world = timeline.play(|_| {});
    // Such a crash is a third fault.
    let has_crashed = world.history.ldmsd_defects.contains_key(&LdmsdDefect::CrashOnWaking);
    if let Some(first) = episodes.first().filter(|_| !has_crashed) {
        let pairs = [(Some(first), episodes.get(1)), (episodes.get(1), Some(first))].into_iter();
        let failures = pairs.filter_map(|(one, other)| Some((one.filter(|one| one.is_failure())?, other)));
        let mut allowances: Vec<_> = failures.map(|(one, other)| allowance(&world, shape, one, other)).collect();
        allowances.extend(handover_allowances(&world, shape, first.begin_us));
        allowances.extend(reconnection_allowances(&world, first.begin_us));
        let during_us = first.begin_us - shape.interval_us..world.now_us() - 5 * SECOND_US;
        world.violations(Rule::LostBeyondCeiling, shape.unexcused(&world, during_us.clone(), &allowances));
        world.violations(Rule::DoubledBeyondCeiling, duplicates(&world, shape, &episodes, during_us.clone()));
        // The outages of samplers are not counted, and the count misses sets that move away during a failure.
        let is_counted = |episode: &Episode| episode.level() != "node" && episode.kind != FaultKind::Drained.into();
        if episodes.iter().all(is_counted) {
            world.violations(Rule::WrongEstimate, miscount(&world, shape, &episodes, during_us));
        }
    }
    timeline.finish(world)
}

#[test]
fn two_faults_cost_no_more_than_the_manual_promises() {
    use_variants(&[Variant::Sets, Variant::Peers, Variant::Advertise, Variant::Aliased]);
    run_random_worlds(DEFAULT_SEED_COUNT, draw, judge_two_faults).assert_mostly_limited();
}
