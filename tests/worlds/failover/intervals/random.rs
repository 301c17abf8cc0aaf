//! Injects a fault into a random site, and a second fault at a random moment of the resulting moves or of the recovery.

use std::ops::Range;

use maestro::util::Name;

use crate::harness::bystanders::is_bystander;
use crate::harness::clusters::Layout;
use crate::harness::faults::{Fault, FaultKind};
use crate::harness::judgement::{Judgement, Rule};
use crate::harness::random_worlds::VERSIONS;
use crate::harness::seeds::{Dice, run_random_worlds};
use crate::harness::shape::{SHAPE, Shape, names};
use crate::harness::timeline::{Incident, Time, Timeline};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{BEGIN_US, MS_US, SECOND_US, World};

const DEFAULT_SEED_COUNT: usize = 14;
const INTERVALS_MS: [u64; 8] = [250, 1_000, 10_000, 2_000, 5_000, 10_000, 20_000, 60_000];

/// A fault or an operator's command that affects one daemon for a while.
#[derive(Debug, Clone)]
struct Episode {
    daemon: Name,
    kind: Fault,
    begin_us: u64,
}

impl Episode {
    fn of(incident: &Incident) -> Episode {
        Episode { daemon: incident.on[0].clone(), kind: incident.fault, begin_us: incident.at.wall_us() }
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

/// Describes the reported loss if it is off by more than one sample for each sampler and failure.
fn miscount(world: &World, shape: Shape, episodes: &[Episode], during_us: Range<u64>) -> Option<String> {
    let lost_us: Vec<u64> = shape.lost(world, during_us).into_values().flatten().collect();
    let lost = lost_us.len();
    let reported: u64 = world.history.events.iter().filter_map(|(_, event)| Some(event.gap.as_ref()?.samples)).sum();
    let tolerance = shape.nodes * episodes.iter().filter(|episode| episode.is_failure()).count();
    // A loss that is reported as unknown stands for the samples between its daemon's fault and the report.
    let unknown = world.history.events.iter().filter(|(_, event)| event.is_loss_unknown);
    let unknown: Vec<Range<u64>> = unknown
        .filter_map(|(at_us, event)| {
            let own = episodes.iter().find(|episode| event.daemons.contains(&episode.daemon))?;
            Some(own.begin_us - shape.interval_us..*at_us)
        })
        .collect();
    let countable = lost_us.iter().filter(|time_us| !unknown.iter().any(|period| period.contains(time_us))).count();
    // A slow plugin has at most one sample in these outages.
    let slow_sets = world.history.routes.iter().filter(|route| is_bystander(&route.set)).count();
    let excess = (reported as usize).saturating_sub(lost + slow_sets);
    let error = excess.max(countable.saturating_sub(reported as usize));
    // The losses of handovers at short intervals are not reported.
    let is_wrong = shape.interval_us >= SECOND_US && error > tolerance;
    is_wrong.then(|| format!("{lost} samples were lost, and {reported} reported"))
}

/// Also checks the reported loss.
pub(crate) fn judge_two_faults(timeline: &Timeline) -> Judgement {
    let Layout::Shape(shape) = timeline.cluster else { panic!("the cluster must be a `Shape`") };
    let episodes: Vec<Episode> = timeline.faults.iter().map(Episode::of).collect();
    let mut world = timeline.play(|_| {});
    if let Some(first) = episodes.first() {
        let during_us = first.begin_us - shape.interval_us..world.now_us() - 5 * SECOND_US;
        // The outages of samplers are not counted, and the count misses sets that move away during a failure.
        let is_counted = |episode: &Episode| episode.level() != "node" && episode.kind != FaultKind::Drained.into();
        if episodes.iter().all(is_counted) {
            world.violations(Rule::WrongEstimate, miscount(&world, shape, &episodes, during_us));
        }
    }
    timeline.finish(world)
}

#[test]
pub(crate) fn two_faults_cost_no_more_than_the_manual_promises() {
    use_variants(&[Variant::Sets, Variant::Peers, Variant::Advertise, Variant::Aliased]);
    run_random_worlds(DEFAULT_SEED_COUNT, |seed| draw(seed).among_bystanders(), judge_two_faults)
        .assert_mostly_limited();
}
