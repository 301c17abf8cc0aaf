//! Keeps the current findings, and turns them into the conditions that operators see.
//!
//! Each check of a daemon or a group reports everything that is wrong there at that moment. All findings with one ID
//! become one condition. That includes the findings of other maestro instances, so each instance that has a problem
//! on one of its daemons describes the whole problem.

use std::collections::{BTreeMap, BTreeSet};

use crate::controller::data_health::{Cause, MissingSets, sampling_fault};
use crate::controller::facts::finding::{Finding, FindingTotals};
use crate::controller::instances::bulletin::Findings;
use crate::controller::state::ClusterState;
use crate::report::catalog::daemon_settings::PluginConfigSlow;
use crate::report::catalog::daemons::while_paused;
use crate::report::catalog::meaning::Detection;
use crate::report::catalog::plugins::PluginIdle;
use crate::report::catalog::storage::StoragePolicyCrashes;
use crate::report::{ClusterEvent, Condition, ConditionId, ConditionLog, Endings};
use crate::util::time::earlier;
use crate::util::{MonoTime, Name, NameSet, Now};

/// The daemon or group in which a problem ([`Finding`]) was found.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Location {
    Daemon(Name),
    /// Unlike the other findings of an aggregator, these do not wait until its moves have ended.
    SuspectedPolicies(Name),
    Group(Name),
    /// The paths through the members of a group.
    Paths(Name),
    /// The balance of a group.
    Balance(Name),
    /// All groups together.
    Cluster,
}

#[derive(Debug, Default)]
pub(crate) struct Conditions {
    findings: BTreeMap<Location, Vec<Entry>>,
    /// The totals of the reported findings of this maestro instance.
    own: Findings,
    /// Whether `own` has changed since it was last published.
    has_changed: bool,
    /// The totals that the other instances have published, by instance.
    remote: BTreeMap<Name, Findings>,
    log: ConditionLog,
    endings: Endings,
    /// When the conditions must be published again.
    deadline: Option<MonoTime>,
}

#[derive(Debug)]
struct Entry {
    finding: Finding,
    since: MonoTime,
}

impl Conditions {
    /// Replaces all findings at a location. A finding that is new there counts from `since`.
    pub(crate) fn replace(&mut self, location: Location, findings: Vec<Finding>, since: MonoTime) {
        let is_cured = |id: &ConditionId| findings.iter().all(|finding| finding.id != *id);
        let ids = self.findings.get(&location).into_iter().flatten().map(|entry| &entry.finding.id);
        for condition in ids.filter(|id| is_cured(id)).filter_map(|id| self.log.get(id)) {
            // `SAMPLES_NOT_STORED` counts what a withheld policy loses.
            let is_uncounted = condition.lost.is_some() && condition.code != StoragePolicyCrashes::CODE;
            self.endings
                .entry(condition.id())
                .or_insert_with(|| condition.resolved().with_uncountable_loss(is_uncounted));
        }
        self.remove_if(&location, is_cured);
        self.add(location, findings, since);
    }

    /// Adds or updates some findings at a location, and keeps the others.
    pub(crate) fn add(&mut self, location: Location, findings: Vec<Finding>, since: MonoTime) {
        if findings.is_empty() {
            return;
        }
        // Unlike those of thousands of daemons, the texts of the groups are cheap to compare.
        let is_of_group = matches!(location, Location::Group(_));
        let text = |finding: &Finding| is_of_group.then(|| finding.condition(FindingTotals::default()).line());
        let entries = self.findings.entry(location).or_default();
        for finding in findings {
            if let Some(entry) = entries.iter_mut().find(|entry| entry.finding.id == finding.id) {
                if (&entry.finding.objects, entry.finding.unstored_sets) != (&finding.objects, finding.unstored_sets)
                    || text(&entry.finding) != text(&finding)
                {
                    self.deadline = earlier(self.deadline, Some(entry.since + finding.delay));
                }
                entry.finding = finding;
            } else {
                self.deadline = earlier(self.deadline, Some(since + finding.delay));
                entries.push(Entry { finding, since });
            }
        }
    }

    /// Removes the finding that another program is configuring the daemon, which cannot be observed while the daemon is
    /// down, and the findings that its state is unknown. A slow plugin explains only a daemon that accepts connections.
    pub(crate) fn on_daemon_down(&mut self, daemon: &Name, accepts_connections: bool) {
        let has_ended = |id: &ConditionId| {
            matches!(id.code.meaning().detection, Detection::Attempt | Detection::Counters)
                || (id.code == PluginConfigSlow::CODE && !accepts_connections)
        };
        self.remove_if(&Location::Daemon(daemon.clone()), has_ended);
    }

    pub(crate) fn on_daemon_up(&mut self, daemon: &Name) {
        self.remove_if(&Location::Daemon(daemon.clone()), |id| id.code.meaning().detection == Detection::Attempt);
    }

    /// Records how some alerts have ended, for the next publication.
    pub(crate) fn add_endings(&mut self, endings: Endings) {
        self.endings.extend(endings);
    }

    /// Returns the events for the conditions that have started or ended since the last call.
    #[must_use]
    pub(crate) fn log(&mut self, current: BTreeMap<ConditionId, Condition>) -> Vec<ClusterEvent> {
        let mut events = self.log.update(current, &mut self.endings);
        // The condition of a drained sampler ends early, and its loss is counted later.
        events.extend(std::mem::take(&mut self.endings).into_values().filter(|ending| ending.gap.is_some()));
        events
    }

    /// Removes the findings at the locations that this maestro instance no longer manages.
    pub(crate) fn retain(&mut self, state: &ClusterState) {
        let count = self.findings.len();
        self.findings.retain(|location, _| match location {
            Location::Daemon(daemon) => state.daemons.manages(daemon),
            Location::SuspectedPolicies(daemon) => state.daemons.manages(daemon) && state.is_aggregator(daemon),
            Location::Group(group) | Location::Paths(group) | Location::Balance(group) => {
                state.planners.contains_key(group)
            }
            Location::Cluster => !state.planners.is_empty(),
        });
        if self.findings.len() < count {
            self.invalidate();
        }
    }

    /// Replaces the findings of another maestro instance.
    pub(crate) fn set_remote(&mut self, member: Name, findings: Findings) {
        self.remote.insert(member, findings);
        self.invalidate();
    }

    /// Returns the findings of this maestro instance, if they have changed since the last call.
    pub(crate) fn take_changed(&mut self) -> Option<Findings> {
        std::mem::take(&mut self.has_changed).then(|| self.own.clone())
    }

    pub(crate) fn republish(&mut self) {
        self.has_changed = true;
    }

    /// Makes the next [`Self::poll`] publish the conditions.
    pub(crate) fn invalidate(&mut self) {
        self.deadline = Some(MonoTime::ORIGIN);
    }

    /// Returns the daemons with a finding that is not reported yet. One about a group concerns its members.
    pub(crate) fn daemons_with_delayed_findings(&self, state: &ClusterState, now: MonoTime) -> NameSet {
        let reported: BTreeSet<&ConditionId> = self.own.iter().map(|(id, _)| id).collect();
        let is_delayed =
            |entry: &&Entry| now < entry.since + entry.finding.delay && !reported.contains(&entry.finding.id);
        let mut daemons = NameSet::default();
        for (location, entries) in &self.findings {
            for entry in entries.iter().filter(is_delayed) {
                match location {
                    Location::Daemon(daemon) | Location::SuspectedPolicies(daemon) => daemons.extend([daemon.clone()]),
                    Location::Group(group) | Location::Paths(group) | Location::Balance(group) => {
                        daemons.extend(state.members(group).iter().cloned());
                    }
                    Location::Cluster => daemons.extend(entry.finding.objects.iter().cloned()),
                }
            }
        }
        daemons
    }

    pub(crate) fn next_deadline(&self) -> Option<MonoTime> {
        self.deadline
    }

    /// Returns all current conditions, including `alerts`, or `None` if no publication is due.
    #[must_use]
    pub(crate) fn poll<'a>(
        &mut self,
        state: &ClusterState,
        alerts: impl Iterator<Item = &'a MissingSets>,
        now: Now,
    ) -> Option<BTreeMap<ConditionId, Condition>> {
        if self.deadline? > now.mono {
            return None;
        }
        let previous = std::mem::take(&mut self.own);
        let mut all = self.merge_findings(now);
        all.extend(alerts.map(|alert| self.merge_alert(alert)));
        self.has_changed |= self.own != previous;
        let mut conditions = BTreeMap::new();
        for mut condition in all {
            if affects_only(&condition, |daemon| state.is_drained_sampler(daemon)) {
                continue;
            }
            if affects_only(&condition, |daemon| state.drains.is_paused(daemon)) {
                // A paused daemon has no metric sets if its plugins were never started.
                if condition.code == PluginIdle::CODE {
                    continue;
                }
                condition = while_paused(condition);
            }
            conditions.insert(condition.id(), condition);
        }
        Some(conditions)
    }

    fn remove_if(&mut self, location: &Location, has_ended: impl Fn(&ConditionId) -> bool) {
        let Some(entries) = self.findings.get_mut(location) else { return };
        let count = entries.len();
        entries.retain(|entry| !has_ended(&entry.finding.id));
        let remaining = entries.len();
        if remaining == 0 {
            self.findings.remove(location);
        }
        if remaining < count {
            self.invalidate();
        }
    }

    /// Returns one condition for each ID whose findings have lasted long enough, and sets `deadline` to when the next
    /// younger finding is due.
    fn merge_findings(&mut self, now: Now) -> Vec<Condition> {
        let mut by_id: BTreeMap<&ConditionId, Vec<(&Location, &Entry)>> = BTreeMap::new();
        for (location, entries) in &self.findings {
            for entry in entries {
                by_id.entry(&entry.finding.id).or_default().push((location, entry));
            }
        }
        self.deadline = None;
        let mut conditions = Vec::new();
        for (id, entries) in by_id {
            let since = entries.iter().map(|(_, entry)| entry.since).min().unwrap_or(now.mono);
            let Some((_, first)) = entries.first() else { continue };
            let due = since + first.finding.delay;
            if now.mono < due {
                self.deadline = earlier(self.deadline, Some(due));
                continue;
            }
            let totals = totals_of(&entries);
            let condition = first.finding.condition(with_remote(&self.remote, id, &totals));
            self.own.push((id.clone(), totals));
            conditions.push(Condition { since_ms: Some(now.wall_at(since).as_millis()), ..condition });
        }
        conditions
    }

    /// Returns the condition of an alert. Each maestro instance finds the plugin faults of its own samplers only.
    fn merge_alert(&mut self, alert: &MissingSets) -> Condition {
        let condition = &alert.condition;
        let Some(Cause::Plugin { plugin, fault }) = alert.sets.first().map(|missing| &missing.cause) else {
            return condition.clone();
        };
        let places = alert.sets.iter().map(|missing| missing.sampler.clone()).collect();
        let rejection = alert.sets.iter().filter_map(|missing| missing.rejection.clone()).min();
        let totals =
            FindingTotals { places, objects: rejection.into_iter().collect(), unstored_sets: alert.sets.len() };
        let all = with_remote(&self.remote, &condition.id(), &totals);
        self.own.push((condition.id(), totals));
        Condition {
            since_ms: condition.since_ms,
            ..sampling_fault(*fault, plugin.clone(), all.places, all.unstored_sets, all.objects.iter().next().cloned())
        }
    }
}

fn affects_only(condition: &Condition, predicate: impl Fn(&Name) -> bool) -> bool {
    !condition.names.is_empty() && condition.names.iter().all(predicate)
}

/// Sums the findings with one ID, at all their locations.
fn totals_of(entries: &[(&Location, &Entry)]) -> FindingTotals {
    let mut totals = FindingTotals::default();
    for (location, Entry { finding, .. }) in entries {
        if let Location::Daemon(place) | Location::SuspectedPolicies(place) | Location::Group(place) = location {
            totals.places.insert(place.clone());
        }
        totals.objects.extend(finding.objects.iter().cloned());
        totals.unstored_sets += finding.unstored_sets;
    }
    totals
}

/// Adds the findings of the other maestro instances to the `own` totals.
fn with_remote(remote: &BTreeMap<Name, Findings>, id: &ConditionId, own: &FindingTotals) -> FindingTotals {
    let mut all = own.clone();
    for (_, totals) in remote.values().flatten().filter(|(other, _)| other == id) {
        all.add(totals);
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::fakes::{at, name};
    use crate::report::catalog::daemon_settings::ConflictingWriter;

    fn check(conditions: &mut Conditions, daemon: &str, second: u64, findings: Vec<Finding>) {
        conditions.replace(Location::Daemon(name(daemon)), findings, at(second).mono);
    }

    fn conflict() -> Finding {
        Finding::new(|extent| ConflictingWriter { daemons: extent.places })
    }

    fn poll(conditions: &mut Conditions, second: u64) -> Option<Vec<Condition>> {
        let published = conditions.poll(&ClusterState::default(), std::iter::empty(), at(second))?;
        Some(published.into_values().collect())
    }

    #[test]
    fn findings_of_one_kind_are_one_condition_until_the_last_one_ends() {
        let mut conditions = Conditions::default();
        for (second, daemon) in (1..).zip(["agg-1", "agg-2", "agg-3"]) {
            check(&mut conditions, daemon, second, vec![conflict()]);
        }
        assert_eq!(poll(&mut conditions, 5), None, "other daemons may follow");
        assert_eq!(conditions.next_deadline(), Some(at(11).mono));
        let [first] = poll(&mut conditions, 11).unwrap().try_into().unwrap();
        assert_eq!(first.names.len(), 3);

        check(&mut conditions, "agg-1", 12, vec![conflict()]);
        assert_eq!(conditions.next_deadline(), None, "nothing has changed");
        check(&mut conditions, "agg-2", 12, Vec::new());
        let [second] = poll(&mut conditions, 13).unwrap().try_into().unwrap();
        assert_eq!(second.names, [name("agg-1"), name("agg-3")].into_iter().collect());
        assert_eq!(second.key, first.key);

        check(&mut conditions, "agg-1", 31, Vec::new());
        check(&mut conditions, "agg-3", 31, Vec::new());
        assert_eq!(poll(&mut conditions, 31), Some(Vec::new()));
    }
}
