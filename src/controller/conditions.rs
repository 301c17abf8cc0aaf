//! Keeps the current findings, and turns them into the conditions that operators see.
//!
//! Each check of a daemon or a group reports everything that is wrong there at that moment. All findings of one kind
//! become one condition.

use std::collections::BTreeMap;
use std::time::Duration;

use super::finding::{Finding, FindingKind, Loss};
use super::state::ClusterState;
use crate::facts::{Fact, Tone};
use crate::notation::time::earlier;
use crate::notation::words::{NAMES_WIDTH, fitted};
use crate::notation::{MonoTime, Name, NameSet, Now};

/// How long a finding must last before it is reported. By then all similar daemons have been checked, so one condition
/// covers them all.
const REPORT_DELAY: Duration = Duration::from_secs(10);

/// Where a finding was made.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Location {
    Daemon(Name),
    Group(Name),
}

#[derive(Debug, Default)]
pub(super) struct Conditions {
    findings: BTreeMap<Location, Vec<Entry>>,
    /// The key of each reported condition. A key stays the same while the affected locations change.
    keys: BTreeMap<FindingKind, String>,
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
    pub(super) fn replace(&mut self, location: Location, findings: Vec<Finding>, since: MonoTime) {
        self.remove_if(&location, |kind| findings.iter().all(|finding| finding.kind != *kind));
        self.add(location, findings, since);
    }

    /// Adds or updates some findings at a location, and keeps the others.
    pub(super) fn add(&mut self, location: Location, findings: Vec<Finding>, since: MonoTime) {
        if findings.is_empty() {
            return;
        }
        let entries = self.findings.entry(location).or_default();
        for finding in findings {
            if let Some(entry) = entries.iter_mut().find(|entry| entry.finding.kind == finding.kind) {
                entry.finding = finding;
            } else {
                entries.push(Entry { finding, since });
                self.deadline = earlier(self.deadline, Some(since + REPORT_DELAY));
            }
        }
    }

    /// Ends a conflict with another writer, which cannot be observed while the daemon is down.
    pub(super) fn on_daemon_down(&mut self, daemon: &Name) {
        self.remove_if(&Location::Daemon(daemon.clone()), |kind| *kind == FindingKind::ConflictingWriter);
    }

    /// Removes the findings of all groups. The next audit adds those that the new configuration has not fixed.
    pub(super) fn on_configured(&mut self) {
        self.findings.retain(|location, _| matches!(location, Location::Daemon(_)));
        self.invalidate();
    }

    /// Removes all findings at a location that this instance no longer manages.
    pub(super) fn forget(&mut self, location: &Location) {
        self.remove_if(location, |_| true);
    }

    /// Makes the next [`Self::poll`] publish the conditions.
    pub(super) fn invalidate(&mut self) {
        self.deadline = Some(MonoTime::ORIGIN);
    }

    pub(super) fn next_deadline(&self) -> Option<MonoTime> {
        self.deadline
    }

    /// Returns all current conditions by key, including `alerts`, or `None` if no publication is due.
    #[must_use]
    pub(super) fn poll<'a>(
        &mut self,
        state: &ClusterState,
        alerts: impl Iterator<Item = &'a Fact>,
        now: Now,
    ) -> Option<BTreeMap<String, Fact>> {
        if self.deadline? > now.mono {
            return None;
        }
        let mut conditions = BTreeMap::new();
        for mut fact in self.merge_findings(now).into_iter().chain(alerts.cloned()) {
            if affects_only(&fact, |daemon| state.is_drained_sampler(daemon)) {
                continue;
            }
            if affects_only(&fact, |daemon| state.drains.is_paused(daemon)) {
                fact = fact.because("nothing is sent there before the pause ends");
            }
            conditions.insert(fact.key.clone(), fact);
        }
        Some(conditions)
    }

    fn remove_if(&mut self, location: &Location, has_ended: impl Fn(&FindingKind) -> bool) {
        let Some(entries) = self.findings.get_mut(location) else { return };
        let count = entries.len();
        entries.retain(|entry| !has_ended(&entry.finding.kind));
        let remaining = entries.len();
        if remaining == 0 {
            self.findings.remove(location);
        }
        if remaining < count {
            self.invalidate();
        }
    }

    /// Returns one fact for each kind of finding that has lasted long enough, and sets the deadline for the others.
    fn merge_findings(&mut self, now: Now) -> Vec<Fact> {
        let mut by_kind: BTreeMap<&FindingKind, Vec<(&Location, &Entry)>> = BTreeMap::new();
        for (location, entries) in &self.findings {
            for entry in entries {
                by_kind.entry(&entry.finding.kind).or_default().push((location, entry));
            }
        }
        self.deadline = None;
        let mut previous_keys = std::mem::take(&mut self.keys);
        let mut facts = Vec::new();
        for (kind, entries) in by_kind {
            let since = entries.iter().map(|(_, entry)| entry.since).min().unwrap_or(now.mono);
            if now.mono < since + REPORT_DELAY {
                self.deadline = earlier(self.deadline, Some(since + REPORT_DELAY));
                continue;
            }
            let fact = merge(kind, &entries);
            let key = previous_keys.remove(kind).unwrap_or_else(|| format!("found {}", fact.what));
            self.keys.insert(kind.clone(), key.clone());
            facts.push(Fact { key, since_ms: Some(now.wall_at(since).as_millis()), ..fact });
        }
        facts
    }
}

fn affects_only(fact: &Fact, predicate: impl Fn(&Name) -> bool) -> bool {
    !fact.names.is_empty() && fact.names.iter().all(predicate)
}

/// Builds the fact for one kind of finding at all its locations.
fn merge(kind: &FindingKind, entries: &[(&Location, &Entry)]) -> Fact {
    let mut fact = Fact::warning("");
    let mut locations = NameSet::default();
    let mut objects = NameSet::default();
    for (location, Entry { finding, .. }) in entries {
        let (Location::Daemon(name) | Location::Group(name)) = location;
        locations.insert(name.clone());
        if let Location::Daemon(daemon) = location {
            fact.names.insert(daemon.clone());
        }
        objects.extend(finding.objects.iter().cloned());
        if fact.doing.is_empty() {
            fact.doing.clone_from(&finding.advice);
        }
        match &finding.loss {
            Loss::Nothing => {}
            Loss::Samples => fact.lost = fact.lost.or(Some(0)),
            Loss::Time => fact.is_misdated = true,
            Loss::NotStored { policy, sets } => {
                fact.tone = Tone::Alarm;
                fact.policies.insert(policy.clone());
                fact.lost = Some(fact.lost.unwrap_or(0) + sets);
            }
        }
    }
    fact.what = kind.describe(&fitted(&locations, Some(NAMES_WIDTH)));
    if !objects.is_empty() {
        fact.what += &format!(" ({})", fitted(&objects, Some(NAMES_WIDTH)));
    }
    fact
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::fakes::{at, name};

    fn check(conditions: &mut Conditions, daemon: &str, second: u64, kinds: &[FindingKind]) {
        let findings = kinds.iter().map(|kind| Finding::new(kind.clone(), "")).collect();
        conditions.replace(Location::Daemon(name(daemon)), findings, at(second).mono);
    }

    fn poll(conditions: &mut Conditions, second: u64) -> Option<Vec<Fact>> {
        let published = conditions.poll(&ClusterState::default(), std::iter::empty(), at(second))?;
        Some(published.into_values().collect())
    }

    #[test]
    fn findings_of_one_kind_are_one_condition_until_the_last_one_ends() {
        let mut conditions = Conditions::default();
        for (second, daemon) in (1..).zip(["agg-1", "agg-2", "agg-3"]) {
            check(&mut conditions, daemon, second, &[FindingKind::ClockAhead]);
        }
        assert_eq!(poll(&mut conditions, 5), None, "other daemons may follow");
        assert_eq!(conditions.next_deadline(), Some(at(11).mono));
        let [first] = poll(&mut conditions, 11).unwrap().try_into().unwrap();
        assert_eq!(first.names.len(), 3);

        check(&mut conditions, "agg-1", 12, &[FindingKind::ClockAhead]);
        assert_eq!(conditions.next_deadline(), None, "nothing has changed");
        check(&mut conditions, "agg-2", 12, &[]);
        let [second] = poll(&mut conditions, 13).unwrap().try_into().unwrap();
        assert_eq!(second.names, [name("agg-1"), name("agg-3")].into_iter().collect());
        assert_eq!(second.key, first.key);

        check(&mut conditions, "agg-1", 31, &[]);
        check(&mut conditions, "agg-3", 31, &[]);
        assert_eq!(poll(&mut conditions, 31), Some(Vec::new()));
    }
}
