//! Judges a loaded configuration by comparing each status with the one from before the load.
//!
//! The wait succeeds once the daemons have the configuration, the minimum watch has passed, and each watched daemon has
//! been seen to work since then. It fails if a new problem lasts, or too many daemons do not survive. The statuses supply
//! the time.

use std::time::Duration;

use itertools::Itertools;

use super::casualties::{Casualties, PROBLEM_TIME, Toll, drained_daemons};
use super::concern::Concern;
use super::failure::{Blame, Failure};
use super::problems::Problems;
use super::snapshot::Snapshot;
use super::verdicts::Precedent;
use crate::config::model::{Cluster, MAX_AWAITED_INTERVAL};
use crate::report::Condition;
use crate::report::catalog::daemons::SamplerKeepsRestarting;
use crate::report::catalog::meaning::Alarm;
use crate::report::severity::{GRACE_PERIOD, age};
use crate::report::status::Status;
use crate::util::words::pluralize;
use crate::util::{Interval, Name, NameSet, printable};

/// Replaces [`PROBLEM_TIME`] while a failed change is undone, because its conditions take time to end.
const RECOVERY_TIME: Duration = Duration::from_mins(2);
/// The instances take a configuration within this time of each other.
const SPREAD_MS: u64 = 5_000;

#[derive(Debug)]
pub enum Ruling {
    /// With what is awaited.
    Waiting(String),
    /// With remarks on what has not counted.
    Succeeded(Vec<String>),
    Failed(Box<Failure>),
}

pub struct Judge<'a> {
    cluster: &'a Cluster,
    /// The etcd revision at which `cluster` was stored.
    revision: i64,
    /// The problems from before the load, which do not count against it.
    before: Snapshot,
    concern: Concern,
    casualties: Casualties,
    is_recovery: bool,
    problems: Problems,
    /// The daemons whose samples were awaited last.
    lacking: NameSet,
    watch: Option<Watch>,
}

/// The time since the daemons have had the configuration, under one leader.
struct Watch {
    since_ms: u64,
    /// The instances that are alive, and whether each leads.
    instances: Vec<(Name, bool)>,
    /// The daemons that have been seen to work. On a large site, some check is always unfinished somewhere.
    proven: NameSet,
}

impl<'a> Judge<'a> {
    /// `previous` is `None` if the load has changed nothing. `status` is from before the load.
    pub fn new(
        previous: Option<&Cluster>,
        status: &Status,
        (cluster, revision): (&'a Cluster, i64),
        precedent: Precedent<'_>,
    ) -> Judge<'a> {
        let mut before = Snapshot::of(status, previous.unwrap_or(cluster));
        let own_failure = precedent.last_failure.filter(|_| precedent.has_failed);
        let mut concern = previous.map_or_else(|| Concern::of_all(cluster), |it| Concern::of_change(it, cluster));
        if let Some(blame) = own_failure {
            blame.remove_conditions_from(&mut before, |_| true);
            blame.remove_daemons_from(&mut before);
            if previous.is_none() {
                (concern.exposed, concern.idle_policies) = (blame.exposed.clone(), blame.ids());
            }
        } else if let Some(blame) = precedent.last_failure.filter(|_| precedent.replaces_failed) {
            blame.remove_conditions_from(&mut before, |id| {
                id.code.meaning().alarm == Alarm::Mistake || concern.idle_policies.contains(id)
            });
        } else if previous.is_none() && !precedent.has_passed {
            for mistake in status.assessment.conditions.iter().filter(|it| is_mistake_of_active_file(it, status)) {
                before.conditions.remove(&mistake.id());
            }
        }
        concern.exposed.retain(|name| cluster.daemons.contains_key(name));
        let blamed = precedent.last_failure.map_or_default(|blame| blame.daemons.clone());
        let is_of_change = previous.is_some() || own_failure.is_some();
        let casualties = Casualties::new(&concern.exposed, &before, &blamed, is_of_change);
        let (problems, lacking) = Default::default();
        Judge { cluster, revision, before, concern, casualties, is_recovery: false, problems, lacking, watch: None }
    }

    /// Judges the return to a configuration. `status` is from the time when it was last active.
    pub fn of_recovery(status: &Status, (cluster, revision): (&'a Cluster, i64), failure: &Failure) -> Judge<'a> {
        let nothing_new = Precedent { has_passed: true, ..Precedent::default() };
        let mut judge = Judge::new(None, status, (cluster, revision), nothing_new);
        failure.blame.remove_daemons_from(&mut judge.before);
        let casualties = Casualties::new(&failure.blame.exposed, &judge.before, &failure.blame.daemons, true);
        Judge { casualties, is_recovery: true, ..judge }
    }

    /// Takes the next status in which an instance leads.
    pub fn observe(&mut self, status: &Status) -> Ruling {
        let now = Snapshot::of(status, self.cluster);
        let toll = self.casualties.update(status, &now, status.rollout.revision >= Some(self.revision));
        let needs_attention = |it: &&Condition| it.is_warning() || it.needs_restart || self.is_of_idle_policy(it);
        let conditions = status.assessment.conditions.iter().filter(needs_attention);
        let (problems, tolerated): (Vec<_>, Vec<_>) = conditions.partition(|it| self.is_new_problem(it, &now));
        let patience = if self.is_recovery { RECOVERY_TIME } else { PROBLEM_TIME };
        let has_lasting_problem = self.problems.update(&problems, status.at_ms) >= patience;
        self.lacking.clear();

        if let Some(toll) = toll {
            return self.rule_on(toll, status, &now);
        }
        if has_lasting_problem {
            let causes = problems.iter().copied().map(line).collect();
            return Ruling::Failed(self.failure("the change has brought a new problem", causes).into());
        }
        if !problems.is_empty() {
            let names = problems.iter().map(|problem| &problem.what).join("; ");
            return Ruling::Waiting(format!("waiting to see whether this lasts: {names}"));
        }
        match self.awaited_step(status, &now).or_else(|| self.awaited_evidence(status, &now)) {
            Some(awaited) => Ruling::Waiting(awaited),
            None => {
                self.missing_witnesses(status).unwrap_or_else(|| Ruling::Succeeded(self.remarks(status, &tolerated)))
            }
        }
    }

    fn is_of_idle_policy(&self, condition: &Condition) -> bool {
        self.concern.idle_policies.contains(&condition.id())
    }

    /// Fails if none of the daemons is up that could show whether the change works.
    fn missing_witnesses(&self, status: &Status) -> Option<Ruling> {
        let drained = drained_daemons(status);
        let witnesses: NameSet = self.concern.witnesses.iter().filter(|it| !drained.contains(it)).cloned().collect();
        if witnesses.is_empty() || witnesses.iter().chain(&self.concern.changed).any(|it| self.casualties.was_up(it)) {
            return None;
        }
        let cause = format!("down: {}. Start or drain these daemons first", witnesses.excerpt());
        Some(Ruling::Failed(self.failure("no daemon is up to show that the configuration works", vec![cause]).into()))
    }

    /// Records that no instance leads. The next leader has to see everything again.
    pub fn on_leaderless(&mut self) {
        self.watch = None;
    }

    /// Returns a failure for which the current problems are to blame.
    pub fn failure(&self, outcome: &str, causes: Vec<String>) -> Failure {
        let conditions = self.problems.all();
        let blame = Blame { conditions, daemons: self.lacking.clone(), exposed: self.concern.exposed.clone() };
        Failure { outcome: outcome.to_owned(), causes, blame }
    }

    fn rule_on(&mut self, Toll { daemons, among, is_final }: Toll, status: &Status, now: &Snapshot) -> Ruling {
        let (down, restarted): (NameSet, NameSet) = {
            let is_down = |name: &&Name| now.down.contains(*name);
            (
                daemons.iter().filter(is_down).cloned().collect(),
                daemons.iter().filter(|it| !is_down(it)).cloned().collect(),
            )
        };
        let lists = [("restarted", restarted), ("down", down)].into_iter().filter(|(_, names)| !names.is_empty());
        let lists = lists.map(|(state, names)| format!("{state}: {}", names.excerpt())).collect_vec();
        self.lacking = daemons;
        if self.is_recovery {
            self.casualties.forget_restarts();
            self.watch = None;
        }
        let has_failed = if self.is_recovery { self.casualties.have_stayed_down(status.at_ms) } else { is_final };
        if !has_failed {
            return Ruling::Waiting(format!("waiting to see whether this lasts: {}", lists.join("; ")));
        }
        let explaining = status.assessment.conditions.iter().filter(|it| !it.daemons().is_disjoint(&self.lacking));
        let causes = lists.into_iter().chain(explaining.filter(|it| it.is_warning()).map(line));
        let advice = "If the file is not the cause, drain these daemons, or a retry fails for them too";
        let causes = causes.chain((!self.is_recovery).then(|| advice.to_owned())).collect();
        let outcome = format!("{} of {} did not survive the change", self.lacking.len(), pluralize(among, "daemon"));
        Ruling::Failed(self.failure(&outcome, causes).into())
    }

    fn is_new_problem(&self, condition: &Condition, now: &Snapshot) -> bool {
        let alarm = condition.code.meaning().alarm;
        let is_left_to_casualties = condition.code == SamplerKeepsRestarting::CODE;
        let is_harmless = condition.is_harmless && !self.is_of_idle_policy(condition);
        if is_harmless || condition.needs_restart || alarm == Alarm::Lossless || is_left_to_casualties {
            return false;
        }
        let earlier = self.before.conditions.get(&condition.id());
        let daemons = condition.daemons();
        let is_excused = |name: &Name| {
            earlier.is_some_and(|earlier| earlier.contains(name))
                || (alarm == Alarm::Absence && self.may_lack(name, now))
        };
        if daemons.is_empty() { earlier.is_none() } else { !daemons.iter().all(is_excused) }
    }

    /// Returns whether the samples of a daemon may be missing. [`Casualties`] judges those that are down.
    fn may_lack(&self, daemon: &Name, now: &Snapshot) -> bool {
        now.down.contains(daemon) || self.before.missing.contains(daemon) || self.casualties.is_unstable(daemon)
    }

    /// Returns what maestro has yet to do.
    fn awaited_step(&mut self, status: &Status, now: &Snapshot) -> Option<String> {
        if status.rollout.revision < Some(self.revision) {
            let cause = status.configuration.problem.as_ref().map_or_default(|problem| format!(": {problem}"));
            return Some(format!("waiting for maestro to take the configuration{cause}"));
        }
        let (paused, pending): (Vec<&Name>, Vec<&Name>) =
            status.rollout.pending.iter().partition(|name| status.pause_of(name).is_some());
        let paused: NameSet = paused.into_iter().filter(|name| self.concern.changed.contains(*name)).cloned().collect();
        if !paused.is_empty() {
            return Some(format!("waiting for the pause of {} to end. Run `maestro_ctrl resume`", paused.excerpt()));
        }
        let pending: NameSet = pending.into_iter().filter(|name| !self.casualties.is_unstable(name)).cloned().collect();
        if !pending.is_empty() {
            return Some(format!("waiting for maestro to configure {}", pending.excerpt()));
        }
        self.lacking = now.missing.iter().filter(|name| !self.may_lack(name, now)).cloned().collect();
        if !self.lacking.is_empty() {
            return Some(format!("waiting for the samples of {}", self.lacking.excerpt()));
        }
        let unsettled = status.groups.iter().find(|group| group.awaits_plan() || !group.moving.is_empty());
        unsettled.map(|group| format!("waiting for producers to move in group {}", group.name))
    }

    /// Returns what maestro has yet to see, now that the daemons are configured.
    fn awaited_evidence(&mut self, status: &Status, now: &Snapshot) -> Option<String> {
        let alive = status.maestros.iter().filter(|instance| instance.is_alive);
        let instances = alive.map(|instance| (instance.name.clone(), instance.leads)).collect_vec();
        let watch = self.watch.take().filter(|watch| watch.instances == instances);
        let mut watch = watch.unwrap_or(Watch { since_ms: status.at_ms, instances, proven: NameSet::default() });
        let time = watch_time(self.cluster);
        let awaited = if age(watch.since_ms, status.at_ms) < time {
            Some(format!("the daemons are configured. Watching their samples for {} s", time.as_secs()))
        } else {
            let drains = status.drains();
            let is_awaited = |name: &Name| {
                self.concern.watched.contains(name)
                    && !self.may_lack(name, now)
                    && !drains.contains_key(name)
                    && status.pause_of(name).is_none()
            };
            watch.unproven(status, is_awaited).map_or_else(
                || Some("waiting for maestro to survey the aggregators".to_owned()),
                |names| {
                    (!names.is_empty()).then(|| format!("waiting for new samples and checks of {}", names.excerpt()))
                },
            )
        };
        self.watch = Some(watch);
        awaited
    }

    fn remarks(&self, status: &Status, tolerated: &[&Condition]) -> Vec<String> {
        let mut remarks = Vec::new();
        let changed = self.concern.changed.iter().filter(|name| self.cluster.is_managed(name));
        let drained = drained_daemons(status);
        let unjudged: NameSet = changed.filter(|name| !self.casualties.covers(name, &drained)).cloned().collect();
        if !unjudged.is_empty() {
            remarks.push(format!("not judged, because off, restarting or drained: {}", unjudged.excerpt()));
        }
        if !tolerated.is_empty() {
            let lines = tolerated.iter().map(|condition| printable(&line(condition)).into_owned()).join("\n");
            remarks.push(format!("these conditions do not fail the change:\n{lines}"));
        }
        remarks
    }
}

impl Watch {
    /// Returns the awaited daemons that have not been seen to work; `None` if a group has not been surveyed.
    fn unproven(&mut self, status: &Status, is_awaited: impl Fn(&Name) -> bool) -> Option<NameSet> {
        let evidence = status.rollout.evidence.iter().flatten();
        let (recent, old): (Vec<_>, Vec<_>) = evidence.partition(|it| it.after_ms >= self.since_ms);
        let old: NameSet = old.into_iter().flat_map(|it| &it.daemons).cloned().collect();
        let is_listed = |name: &Name| old.contains(name) || recent.iter().any(|it| it.daemons.contains(name));
        if status.rollout.evidence.is_none() || status.aggregators().any(|aggregator| !is_listed(&aggregator.name)) {
            self.proven.clear();
            return None;
        }
        self.proven.extend(recent.iter().flat_map(|it| &it.daemons).filter(|name| !old.contains(*name)).cloned());
        Some(old.difference(&self.proven).filter(|name| is_awaited(name)).cloned().collect())
    }
}

fn is_mistake_of_active_file(condition: &Condition, status: &Status) -> bool {
    condition.code.meaning().alarm == Alarm::Mistake
        && condition.since_ms.is_none_or(|since_ms| since_ms + SPREAD_MS >= status.configuration.since_ms)
}

/// Returns the least time for which the samples are watched: two intervals, and the time until maestro reports a fault.
pub(super) fn watch_time(cluster: &Cluster) -> Duration {
    let sampled = cluster.plugins.values().filter_map(|plugin| plugin.interval.as_ref());
    let fetched = cluster.groups.values().flat_map(|group| &group.updaters).map(|updater| &updater.interval);
    let intervals = sampled.chain(fetched).filter_map(Interval::duration);
    GRACE_PERIOD + 2 * intervals.filter(|interval| *interval <= MAX_AWAITED_INTERVAL).max().unwrap_or_default()
}

fn line(condition: &Condition) -> String {
    format!("{}{} [{}]", condition.severity.prefix(), condition.line(), condition.code)
}
