//! Holds the [`SamplerReport`] of every daemon, and shares those of this maestro instance with the others.
//!
//! Daemons with the same [`Profile`] are stored and published together. A cluster of identical nodes therefore costs a
//! few keys in etcd, and a cluster at rest costs no writes.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;

use crate::controller::facts::metric_lists::{MetricLists, Shape};
use crate::controller::facts::sampler_report::{Profile, SamplerReport, SetReport};
use crate::controller::instances::bulletin::{Bulletin, Cohort};
use crate::util::{MonoTime, Name};

/// The shortest time between two publications. Thousands of reports change when a cluster starts.
pub(crate) const PUBLISH_INTERVAL: Duration = Duration::from_secs(1);
/// Limits the size of one write for names that do not fold into a hostlist.
const MAX_DAEMONS_PER_COHORT: usize = 2_048;

#[derive(Debug, Default)]
pub(crate) struct ReportTable {
    own: BTreeMap<Name, SamplerReport>,
    /// The reports of other instances. One also stands in for an own daemon until that has responded.
    remote: BTreeMap<Name, SamplerReport>,
    /// The own daemons, by profile.
    kinds: BTreeMap<Arc<Profile>, Kind>,
    /// The number of kinds so far, which makes their IDs unique.
    created: u64,
    /// The kinds that have changed since the last publication, by ID.
    changed: BTreeSet<u64>,
    /// The number of cohorts in which each kind is published, by ID.
    published: BTreeMap<u64, usize>,
    next_publication: MonoTime,
    /// Covers the report that [`Self::get`] returns for each daemon.
    lists: MetricLists,
}

#[derive(Debug)]
struct Kind {
    id: u64,
    daemons: BTreeSet<Name>,
}

impl ReportTable {
    pub(crate) fn get(&self, daemon: &Name) -> Option<&SamplerReport> {
        self.own.get(daemon).or_else(|| self.remote.get(daemon))
    }

    pub(crate) fn lists(&self) -> &MetricLists {
        &self.lists
    }

    pub(crate) fn take_changed_lists(&mut self) -> bool {
        self.lists.take_changed()
    }

    /// Returns the shape of a set whose sampler is up.
    pub(crate) fn shape_of(&self, schema: &str, set: &str) -> Option<Shape> {
        let remote = self.remote.iter().filter(|(daemon, _)| !self.own.contains_key(*daemon));
        self.lists.shape_of(schema, set, self.own.iter().chain(remote).map(|(_, report)| report))
    }

    /// Indexes the report of a daemon in place of the one that it had `before`.
    fn reindex(&mut self, daemon: &Name, before: Option<&SamplerReport>) {
        self.lists.replace(before, self.own.get(daemon).or_else(|| self.remote.get(daemon)));
    }

    /// Stores the report of a daemon of this maestro instance. Returns whether it has changed.
    pub(crate) fn set_own(&mut self, daemon: &Name, mut report: SamplerReport) -> bool {
        if self.own.get(daemon) == Some(&report) {
            return false;
        }
        let before = self.remove_own(daemon).or(self.remote.remove(daemon));
        let is_new = |set: &SetReport| Shape::of_report(set).is_some_and(|own| self.lists.is_news(&set.schema, own));
        // A store must learn of another list of metrics before its first row, which can follow within a second.
        if report.is_up() && report.profile.all_sets().any(is_new) {
            self.next_publication = MonoTime::ORIGIN;
        }
        if let Some((shared, _)) = self.kinds.get_key_value(&report.profile) {
            report.profile = Arc::clone(shared);
        }
        let kind = self.kinds.entry(Arc::clone(&report.profile)).or_insert_with(|| {
            self.created += 1;
            Kind { id: self.created, daemons: BTreeSet::new() }
        });
        kind.daemons.insert(daemon.clone());
        self.changed.insert(kind.id);
        self.own.insert(daemon.clone(), report);
        self.reindex(daemon, before.as_ref());
        true
    }

    /// Stores the report that another maestro instance has published. Returns whether it has changed.
    pub(crate) fn set_remote(&mut self, daemon: &Name, report: SamplerReport) -> bool {
        let before = self.remote.insert(daemon.clone(), report.clone());
        let has_changed = before != Some(report);
        if has_changed && !self.own.contains_key(daemon) {
            self.reindex(daemon, before.as_ref());
        }
        has_changed
    }

    /// Stops publishing a daemon. Its last report stands until another maestro instance has published one.
    pub(crate) fn release(&mut self, daemon: &Name) {
        if let Some(report) = self.remove_own(daemon) {
            self.remote.entry(daemon.clone()).or_insert_with(|| report.clone());
            self.reindex(daemon, Some(&report));
        }
    }

    fn remove_own(&mut self, daemon: &Name) -> Option<SamplerReport> {
        let report = self.own.remove(daemon)?;
        let kind = self.kinds.get_mut(&report.profile)?;
        kind.daemons.remove(daemon);
        self.changed.insert(kind.id);
        if kind.daemons.is_empty() {
            self.kinds.remove(&report.profile);
        }
        Some(report)
    }

    pub(crate) fn forget(&mut self, daemon: &Name) {
        let before = self.remove_own(daemon).or(self.remote.remove(daemon));
        self.reindex(daemon, before.as_ref());
    }

    pub(crate) fn retain_remote(&mut self, is_configured: impl Fn(&Name) -> bool) {
        let removed: Vec<_> = self.remote.extract_if(.., |daemon, _| !is_configured(daemon)).collect();
        for (daemon, before) in removed {
            if !self.own.contains_key(&daemon) {
                self.reindex(&daemon, Some(&before));
            }
        }
    }

    /// Returns the profiles of the daemons that are up. A profile may occur more than once.
    pub(crate) fn profiles(&self) -> impl Iterator<Item = &Profile> {
        let mut seen = HashSet::new();
        let all = self.kinds.keys().chain(self.remote.values().map(|report| &report.profile));
        all.filter(move |profile| profile.down.is_none() && seen.insert(Arc::as_ptr(profile))).map(Arc::as_ref)
    }

    /// Makes the next publication complete, because the earlier ones may have expired with the etcd lease. If the
    /// lease has survived, etcd still holds the kinds that have ended meanwhile, so these are withdrawn.
    pub(crate) fn republish(&mut self) {
        self.changed.extend(self.kinds.values().map(|kind| kind.id));
        self.changed.extend(self.published.keys().copied());
    }

    /// Drops the changes without publishing them.
    pub(crate) fn discard_changes(&mut self) {
        self.changed.clear();
    }

    pub(crate) fn next_deadline(&self) -> Option<MonoTime> {
        (!self.changed.is_empty()).then_some(self.next_publication)
    }

    /// Returns the changes that are due to be published.
    #[must_use]
    pub(crate) fn poll(&mut self, now: MonoTime) -> Vec<Bulletin> {
        let mut bulletins = Vec::new();
        if self.next_deadline().is_none_or(|deadline| now < deadline) {
            return bulletins;
        }
        self.next_publication = now + PUBLISH_INTERVAL;
        let mut cohorts: BTreeMap<u64, Vec<Cohort>> =
            std::mem::take(&mut self.changed).into_iter().map(|id| (id, Vec::new())).collect();
        for (profile, kind) in &self.kinds {
            if let Some(cohorts) = cohorts.get_mut(&kind.id) {
                let daemons: Vec<&Name> = kind.daemons.iter().collect();
                cohorts.extend(daemons.chunks(MAX_DAEMONS_PER_COHORT).map(|daemons| self.cohort(profile, daemons)));
            }
        }
        for (id, cohorts) in cohorts {
            let previous = self.published.remove(&id).unwrap_or_default();
            if !cohorts.is_empty() {
                self.published.insert(id, cohorts.len());
            }
            let withdrawn = (cohorts.len()..previous).map(|_| None);
            let all = cohorts.into_iter().map(Some).chain(withdrawn).enumerate();
            bulletins.extend(all.map(|(part, cohort)| Bulletin::Cohort { key: format!("{id}-{part}"), cohort }));
        }
        bulletins
    }

    fn cohort(&self, profile: &Arc<Profile>, daemons: &[&Name]) -> Cohort {
        let stems = daemons.iter().filter_map(|daemon| Some((*daemon, &self.own.get(*daemon)?.stem)));
        let stems = stems.filter(|(daemon, stem)| daemon != stem).map(|(daemon, stem)| (daemon.clone(), stem.clone()));
        Cohort {
            daemons: daemons.iter().copied().cloned().collect(),
            stems: stems.collect(),
            profile: Profile::clone(profile),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::controller::fakes::{at, name};

    fn report() -> SamplerReport {
        SamplerReport::new(&name("s-1"), BTreeMap::new())
    }

    fn published_table() -> ReportTable {
        let mut table = ReportTable::default();
        table.set_own(&name("s-1"), report());
        assert_eq!(table.poll(at(0).mono).len(), 1);
        table
    }

    #[test]
    fn reports_are_published_again_after_a_lost_lease() {
        let mut table = published_table();
        table.republish();
        assert_matches!(table.poll(at(60).mono)[..], [Bulletin::Cohort { cohort: Some(_), .. }]);
    }

    #[test]
    fn report_that_ends_during_a_suspension_is_withdrawn_afterwards() {
        let mut table = published_table();
        table.forget(&name("s-1"));
        table.discard_changes();
        table.republish();
        assert_matches!(table.poll(at(60).mono)[..], [Bulletin::Cohort { cohort: None, .. }]);
    }

    #[test]
    fn report_of_a_removed_daemon_is_withdrawn() {
        let mut table = published_table();
        table.forget(&name("s-1"));
        assert_matches!(table.poll(at(60).mono)[..], [Bulletin::Cohort { cohort: None, .. }]);
    }
}
