//! Judges a timeline while its first faults last. What is right follows from the injected faults alone.

use std::collections::{BTreeMap, BTreeSet};

use maestro::report::catalog::collection::DataPathBlocked;
use maestro::report::status::Verdict;
use maestro::util::{Name, hostlist};

use super::costs::Cost;
use crate::harness::faults::{Fault, FaultKind};
use crate::harness::judgement::{Judgement, Rule};
use crate::harness::routes::Route;
use crate::harness::timeline::{Incident, Timeline};
use crate::harness::waiting_commands::Progress;
use crate::harness::world::{SECOND_US, World};

/// How long the first faults outlast the event. That covers a pause of five minutes, and the trial after it.
pub(super) const WATCH_US: u64 = 480 * SECOND_US;
/// The time after the event in which TCP and maestro recover.
const RECOVERY_US: u64 = 100 * SECOND_US;
/// The time for `--wait`, which covers one failed handover.
const COMMAND_US: u64 = 118 * SECOND_US;

pub(crate) fn judge_pair(timeline: &Timeline) -> Judgement {
    play_pair(timeline).0
}

pub(super) fn play_pair(timeline: &Timeline) -> (Judgement, Cost) {
    let is_lasting = |incident: &&Incident| incident.at == timeline.faults[0].at && incident.until.is_none();
    let (lasting, event) = timeline.faults.split_at(1 + timeline.faults[1..].iter().take_while(is_lasting).count());
    let lasting = Lasting(lasting);
    let recovered_us = timeline.healed.wall_us() - WATCH_US + RECOVERY_US;
    let mut commands: Vec<Command<'_>> = event.iter().flat_map(Command::of).collect();
    let begin_us = timeline.faults.iter().map(|incident| incident.at.wall_us()).min().unwrap();
    let mut verdicts = BTreeMap::new();
    let (mut owners, mut moves) = (BTreeMap::new(), 0);
    let mut world = timeline.play(|world| {
        // Not every move has an event.
        for (producer, owner) in world.owners() {
            let has_moved = owners.insert(producer, owner.clone()).is_some_and(|previous| previous != owner);
            moves += u64::from(has_moved && world.now_us() >= begin_us);
        }
        commands.retain(|command| command.continues(world, &lasting));
        if world.now_us() >= recovered_us && (world.now_us() / SECOND_US).is_multiple_of(10) {
            verdicts.insert(world.now_us(), world.verdict());
        }
    });
    check_rows(&mut world, &lasting, recovered_us);
    check_verdicts(&mut world, &verdicts, recovered_us);
    check_blame(&mut world, &lasting);
    // A gap begins with the last sample before the fault.
    let since_us = begin_us - world.flow_period_us();
    let cost =
        Cost { lost: world.count_missing(since_us).0, doubled: world.samples_doubled(since_us).len() as u64, moves };
    (world.judge_without_routes(), cost)
}

/// The faults that last: the first of the timeline, and those that follow it at the same time and have no end.
struct Lasting<'t>(&'t [Incident]);

impl Lasting<'_> {
    /// Returns whether no sample can pass between two daemons.
    fn separates(&self, one: &Name, other: &Name) -> bool {
        self.0.iter().any(|Incident { fault, on, .. }| match *fault {
            Fault::DataCut(_) => on.contains(one) && on.contains(other) && (on[0] == *one || on[0] == *other),
            Fault::Daemon(kind) if kind == FaultKind::WithoutDataNetwork || FaultKind::FAILURES.contains(&kind) => {
                on.contains(one) || on.contains(other)
            }
            _ => false,
        })
    }

    /// Returns whether a set can reach a store over the aggregators that `may_pass(level, aggregator)` admits.
    fn leaves_path(&self, route: &Route, may_pass: impl Fn(&[Name], &Name) -> bool) -> bool {
        let mut reached = vec![route.sampler.clone()];
        for level in route.levels.iter().map(|groups| groups.concat()) {
            let admitted = level.iter().filter(|member| may_pass(&level, member));
            reached = admitted.filter(|to| reached.iter().any(|from| !self.separates(from, to))).cloned().collect();
        }
        !reached.is_empty()
    }
}

fn check_rows(world: &mut World, lasting: &Lasting<'_>, since_us: u64) {
    let gaps = world.gaps(since_us).filter(|(route, _)| lasting.leaves_path(route, |_, _| true));
    let missing = Vec::from_iter(gaps.map(|(route, gap)| {
        format!(
            "{} has a path, but lacks rows from {:.0} to {:.0} s",
            route.set,
            World::seconds_at(gap.between_us.0),
            World::seconds_at(gap.between_us.1)
        )
    }));
    world.violations(Rule::RowsStayMissing, missing);
    let doubled = world.samples_doubled(since_us);
    world.violations(Rule::RowsStayDoubled, doubled);
}

fn check_verdicts(world: &mut World, verdicts: &BTreeMap<u64, (Verdict, String)>, since_us: u64) {
    // The status needs this long to confirm a change.
    let lag_us = 30 * SECOND_US;
    let gaps: Vec<(u64, u64)> = world.gaps(since_us - lag_us).map(|(_, gap)| gap.between_us).collect();
    for (at_us, (verdict, sentence)) in verdicts {
        let is_wrong = match verdict {
            Verdict::Ok => gaps.iter().any(|(from_us, to_us)| (from_us + lag_us..*to_us).contains(at_us)),
            Verdict::Warning => false,
            _ => !gaps.iter().any(|(from_us, to_us)| (*from_us..to_us + lag_us).contains(at_us)),
        };
        if is_wrong {
            let text = format!("the rows at {:.0} s contradict {verdict}: {sentence}", World::seconds_at(*at_us));
            world.violation(Rule::StatusStaysWrong, text);
        }
    }
}

fn check_blame(world: &mut World, lasting: &Lasting<'_>) {
    for condition in world.conditions_beside_bystanders() {
        if let Some(DataPathBlocked { aggregator, peers, .. }) = condition.details.get::<DataPathBlocked>()
            && !peers.iter().all(|peer| lasting.separates(aggregator, peer))
        {
            world.violation(Rule::StatusStaysWrong, format!("no such path is cut: {}", condition.what));
        }
    }
}

/// `drain --wait` or `undrain --wait`.
struct Command<'t> {
    aggregator: &'t Name,
    is_drain: bool,
    at_us: u64,
}

impl<'t> Command<'t> {
    fn of(incident: &'t Incident) -> Vec<Command<'t>> {
        let (Fault::Daemon(FaultKind::Drained), [aggregator], Some(until)) =
            (incident.fault, &incident.on[..], incident.until)
        else {
            return Vec::new();
        };
        [(true, incident.at), (false, until)]
            .map(|(is_drain, at)| Command { aggregator, is_drain, at_us: at.wall_us() })
            .into()
    }

    /// Polls like the command. Judges its result once it has ended, or its time is up.
    fn continues(&self, world: &mut World, lasting: &Lasting<'_>) -> bool {
        if world.now_us() < self.at_us + SECOND_US {
            return true;
        }
        let progress =
            if self.is_drain { world.poll_drain(self.aggregator) } else { world.poll_undrain(self.aggregator) };
        if matches!(progress, Progress::Waits(_)) && world.now_us() < self.at_us + COMMAND_US {
            return true;
        }
        if !self.is_right(&progress, world, lasting) {
            let verb = if self.is_drain { "drain" } else { "undrain" };
            world.violation(Rule::WrongCommandResult, format!("{verb} {} --wait: {progress:?}", self.aggregator));
        }
        false
    }

    fn is_right(&self, progress: &Progress, world: &mut World, lasting: &Lasting<'_>) -> bool {
        let own = self.aggregator;
        let culprit = lasting.0[0].on.first().filter(|daemon| world.group_of(daemon).is_some());
        let partners: BTreeSet<Name> =
            world.group_of(own).unwrap().1.aggregators.into_iter().filter(|each| each != own).collect();
        match progress {
            Progress::Succeeds(_) if self.is_drain => {
                let mut routes = world.history.routes.iter().filter(|route| lasting.leaves_path(route, |_, _| true));
                routes.all(|route| lasting.leaves_path(route, |_, member| member != own))
                    && (culprit == Some(own) || world.sets_on(own).is_empty())
            }
            Progress::Succeeds(_) => {
                let sets = world.sets_on(own);
                let mut routes = world.history.routes.iter().filter(|route| sets.contains(&route.set));
                routes.any(|route| lasting.leaves_path(route, |level, member| member == own || !level.contains(own)))
                    // A store has nothing to collect from an idle aggregator.
                    || (culprit != Some(own) && own.starts_with("top"))
            }
            Progress::Fails(_) => culprit == Some(own),
            Progress::Waits(text) if text.contains("no other aggregator") => {
                partners.iter().all(|each| Some(each) == culprit)
            }
            Progress::Waits(text) => {
                let words = text.split_whitespace().map(|word| word.trim_end_matches([',', '.']));
                let mut named = words.filter_map(|word| hostlist::expand(word).ok()).flatten();
                !text.contains("to return to") && named.any(|daemon| culprit.is_some_and(|culprit| *culprit == *daemon))
            }
        }
    }
}
