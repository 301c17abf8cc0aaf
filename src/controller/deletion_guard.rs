//! Keeps ldmsds of the development line from hanging because metric sets are deleted.
//!
//! Since build 176 of 4.5.1, a daemon from which several aggregators fetch loses count of their connections with each set
//! that it deletes. When a count is used up, the daemon hangs for good ([`crate::ldmsd::operations::deletions`]).
//!
//! So maestro counts, too. Where a change would use up the count, all aggregators end their connections to the daemon
//! first, and connect again after the change. That costs each of its other sets a sample at most. Connections whose count
//! is half used up are renewed in the same way, because samplers that come and go use it up as well.
//!
//! All that maestro does about the defect is in this file, and in the calls to it. When no such build runs any more, only
//! [`Controller::release`] has to stay, for hand-overs ([`crate::ldmsd::operations::moving`]).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::daemon::ReconcileOutcome;
use super::daemons::collectors;
use super::finding::{Finding, FindingKind};
use super::group::GroupPlanner;
use super::plan::{Disconnection, MovePhase};
use super::view::{CollectionState, DaemonViews, Health, ProducerView};
use super::{Controller, ObserveOutcome};
use crate::facts::Moving;
use crate::ldmsd::observation::ProducerState;
use crate::notation::Name;
use crate::notation::time::{MonoTime, Now};

/// The first build of 4.5.1 with the defect.
const FIRST_BUILD: u32 = 176;
/// A new connection bears so many more miscounts than it has sets.
const SPARE: usize = 3;
/// How long the aggregators may take to end their connections, and then the daemons to make their changes.
const LONGEST: Duration = Duration::from_secs(5);
/// How late an aggregator may tell that it has connected.
const TOLD_WITHIN: Duration = Duration::from_secs(5);
/// Connections that are half used up are renewed so long after the last sets went: more may go, or come back.
const RENEWED_AFTER: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct Deletions {
    counts: BTreeMap<Name, Count>,
    pub(super) released: BTreeMap<Name, Disconnection>,
    /// The daemons whose connections are to be renewed, and when.
    worn: BTreeMap<Name, MonoTime>,
}

/// The miscounts of one daemon.
#[derive(Debug, Default)]
struct Count {
    all: usize,
    /// The last ones, with their times. An aggregator tells late that it has connected, so they may be of the new connection.
    last: Vec<(MonoTime, usize)>,
    /// The value of `all` when each aggregator connected, except those that were connected before maestro looked.
    at_connection: BTreeMap<Name, usize>,
}

impl Count {
    fn add(&mut self, miscounts: usize, now: Now) {
        self.all += miscounts;
        self.last.retain(|(at, _)| now.mono < *at + TOLD_WITHIN);
        self.last.push((now.mono, miscounts));
    }

    /// An aggregator has told that it has connected.
    fn connect(&mut self, aggregator: &Name, now: Now) {
        let last = self.last.iter().filter(|(at, _)| now.mono < *at + TOLD_WITHIN);
        let since: usize = last.map(|(_, miscounts)| miscounts).sum();
        self.at_connection.insert(aggregator.clone(), self.all - since);
    }
}

/// The connections to a daemon that loses count of them.
struct Wear {
    connections: usize,
    /// How many miscounts each of them bears, and how many the worst has had.
    most: usize,
    used: usize,
}

impl Deletions {
    pub(super) fn next_deadline(&self) -> Option<MonoTime> {
        self.released.values().map(|release| release.until).chain(self.worn.values().copied()).min()
    }
}

/// Whether a daemon of this version has the defect. A build that was not made from a repository tells no number.
fn loses_count(version: &str) -> bool {
    match version.strip_prefix("4.5.1.") {
        Some(build) => {
            build.split(|c: char| !c.is_ascii_digit()).next().and_then(|build| build.parse().ok()) >= Some(FIRST_BUILD)
        }
        None => version.eq_ignore_ascii_case("unknown"),
    }
}

/// What is told of a daemon whose changes have to wait for other instances.
fn withheld() -> Finding {
    let cure = "aggregators of several maestros collect from there, and this version of ldmsd would hang if its metric sets \
                were made anew now. Restart its service: it gets the present configuration then";
    Finding::new(FindingKind::DeletionsWithheld, cure)
}

impl Controller {
    /// The aggregators that fetch from a daemon, each with how many of its sets it has shown.
    fn fetching_from(&self, daemon: &Name) -> Vec<(&Name, usize)> {
        let fetching = collectors(&self.site, daemon).filter_map(|(above, producer)| {
            let found = self.daemons.running(above, producer)?;
            // Since it last told, it may have connected and looked sets up.
            (found.state() != CollectionState::StandsBy).then_some((above, found.ready))
        });
        fetching.collect()
    }

    /// `None` if any number of sets may be deleted on a daemon.
    fn wear(&self, daemon: &Name) -> Option<Wear> {
        if !loses_count(&self.daemons.own.get(daemon)?.observed.version) {
            return None;
        }
        let fetching = self.fetching_from(daemon);
        let connections = fetching.len() + usize::from(self.is_shared_with_others(daemon));
        let most = SPARE + fetching.iter().map(|(_, sets)| *sets).min()?;
        let none = Count::default();
        let count = self.deletions.counts.get(daemon).unwrap_or(&none);
        let used = fetching.iter().map(|(above, _)| match count.at_connection.get(*above) {
            Some(before) => count.all - before,
            None => count.all + most / 4,
        });
        (connections > 1).then_some(Wear { connections, most, used: used.max()? })
    }

    /// Whether aggregators of other instances collect from a daemon, too.
    fn is_shared_with_others(&self, daemon: &Name) -> bool {
        self.site.relations.collected_by(daemon).iter().any(|(group, _)| !self.groups.contains_key(group))
    }

    /// A daemon, and all aggregators that have copies of its sets.
    fn holders_of(&self, daemon: &Name) -> BTreeSet<Name> {
        let (mut holders, mut next) = (BTreeSet::new(), vec![daemon.clone()]);
        while let Some(holder) = next.pop() {
            if holders.insert(holder.clone()) {
                next.extend(self.fetching_from(&holder).into_iter().map(|(above, _)| above.clone()));
            }
        }
        holders
    }

    /// Leaves out of an order what would make a daemon hang, and has the aggregators end their connections to it first.
    pub(super) fn withhold_harmful_deletions(&mut self, daemon: &Name, orders: &mut ReconcileOutcome, now: Now) {
        let Some(own) = self.daemons.own.get(daemon) else { return };
        let sets = orders.order.as_ref().map_or(0, |order| own.sets_deleted_by(&order.changes, now));
        if sets == 0 {
            return;
        }
        // The aggregator may not have told yet which sets it lost with other daemons.
        let is_lost = |(name, _): &(&Name, &ProducerView)| {
            let producer = self.site.group_of(daemon).and_then(|group| group.producers.get(*name));
            producer.is_some_and(|producer| self.daemons.health(&producer.daemon) == Health::Down)
        };
        let lost: usize = own.view.producers.iter().filter(is_lost).map(|(_, found)| found.ready).sum();
        let holders = self.holders_of(daemon);
        let is_complete =
            |holder: &Name| self.deletions.released.get(holder).is_some_and(|release| release.is_complete);
        let is_endangered = |holder: &&Name| {
            let is_too_much = |wear: Wear| sets + lost > wear.most.saturating_sub(wear.used) / wear.connections;
            !is_complete(holder) && self.wear(holder).is_some_and(is_too_much)
        };
        let endangered: Vec<Name> = holders.iter().filter(is_endangered).cloned().collect();
        if endangered.is_empty() {
            holders.iter().for_each(|holder| self.count(holder, sets, now));
            let waiting = self.deletions.released.values_mut().filter_map(|release| release.waiting.get_mut(daemon));
            waiting.for_each(|is_sent| *is_sent = true);
            return;
        }
        orders.remove_deletions();
        if endangered.iter().any(|holder| self.is_shared_with_others(holder)) {
            orders.findings = Some(vec![withheld()]);
            orders.requeue_by(now.mono + RENEWED_AFTER);
            return;
        }
        for holder in endangered {
            self.release(&holder, Some(daemon), now);
        }
    }

    fn count(&mut self, holder: &Name, sets: usize, now: Now) {
        if let Some(wear) = self.wear(holder) {
            self.deletions.counts.entry(holder.clone()).or_default().add((wear.connections - 1) * sets, now);
        }
    }

    /// Has the aggregators end their connections to a daemon, until the changes of those who wait have been made.
    pub(super) fn release(&mut self, holder: &Name, waiting: Option<&Name>, now: Now) {
        let until = now.mono + LONGEST;
        let new = || Disconnection { until, is_complete: false, waiting: BTreeMap::new() };
        let release = self.deletions.released.entry(holder.clone()).or_insert_with(new);
        release.waiting.extend(waiting.map(|daemon| (daemon.clone(), false)));
        self.plan_above(holder, "is about to delete sets", now);
    }

    /// Goes on with the daemons to which the connections have ended, and renews connections that are worn.
    pub(super) fn review_deletions(&mut self, now: Now) {
        let due = self.deletions.worn.extract_if(.., |_, at| *at <= now.mono).map(|(name, _)| name);
        for daemon in due.collect::<Vec<_>>() {
            if !self.is_worn(&daemon) || self.is_shared_with_others(&daemon) {
                continue;
            }
            if self.is_at_rest_around(&daemon) {
                self.release(&daemon, None, now);
            } else {
                self.deletions.worn.insert(daemon, now.mono + RENEWED_AFTER);
            }
        }
        for holder in self.deletions.released.keys().cloned().collect::<Vec<_>>() {
            let is_complete = self.has_no_connection(&holder);
            let Some(release) = self.deletions.released.get_mut(&holder) else { continue };
            let is_late = now.mono >= release.until;
            let is_freed = !release.is_complete && (is_complete || is_late);
            if is_freed {
                (release.is_complete, release.until) = (true, now.mono + LONGEST);
                let why = (&holder, "has no connections any more");
                release.waiting.keys().for_each(|daemon| self.due_daemons.by(daemon, now.mono, why));
            }
            let is_over = release.is_complete && (release.waiting.is_empty() || now.mono >= release.until);
            if is_freed {
                self.plan_at_once(&holder, "has no connections any more", now);
            }
            if is_over {
                self.deletions.released.remove(&holder);
                self.plan_above(&holder, "has deleted its sets", now);
                self.fetch_quickly(&holder, now);
            }
        }
    }

    /// Whether nothing is being handed over in the group of a daemon and in those that collect from it.
    fn is_at_rest_around(&self, daemon: &Name) -> bool {
        let mut around = self.site.relations.groups_above(daemon).chain(self.site.relations.group_of(daemon));
        around.all(|group| self.groups.get(group).is_none_or(GroupPlanner::is_at_rest))
    }

    /// Whether no aggregator of this instance fetches from a daemon.
    fn has_no_connection(&self, daemon: &Name) -> bool {
        collectors(&self.site, daemon).all(|(above, producer)| {
            let found = self.daemons.own.get(above).and_then(|above| above.observed.producers.get(producer));
            let stands_by = |view: &ProducerView| view.state() == CollectionState::StandsBy;
            !self.daemons.is_up(above)
                || self.daemons.running(above, producer).is_some_and(stands_by)
                || found.is_none_or(|found| matches!(found.state, ProducerState::Stopped | ProducerState::Standby))
        })
    }

    /// Has the sets of a daemon fetched quickly by the aggregators that connect to it again.
    fn fetch_quickly(&mut self, daemon: &Name, now: Now) {
        let owner = |(group, producer): &(Name, Name)| {
            let owner = self.groups.get(group)?.owners().get(producer)?.clone();
            let producers = [producer.clone()].into_iter().collect();
            Some((MovePhase::Lost, Moving { from: owner.clone(), to: owner, producers }))
        };
        let moved: Vec<(MovePhase, Moving)> =
            self.site.relations.collected_by(daemon).iter().filter_map(owner).collect();
        self.boost(&moved, now);
    }

    /// Whether the connections to a daemon are half used up.
    fn is_worn(&self, daemon: &Name) -> bool {
        self.wear(daemon).is_some_and(|wear| wear.used > wear.most / 2)
    }

    /// Takes note of what a daemon has told: sets that have gone, connections that it has made, changes that it has made.
    pub(super) fn note_deletions(&mut self, daemon: &Name, news: &ObserveOutcome, now: Now) {
        if news.order_completed {
            for release in self.deletions.released.values_mut() {
                release.waiting.retain(|waiting, is_sent| waiting != daemon || !*is_sent);
            }
        }
        if news.sets_deleted > 0 {
            for holder in self.holders_of(daemon) {
                self.count(&holder, news.sets_deleted, now);
                if self.is_worn(&holder) {
                    self.deletions.worn.insert(holder, now.mono + RENEWED_AFTER);
                }
            }
        }
        let Some(group) = self.site.group_of(daemon).filter(|_| !news.connected.is_empty()) else { return };
        for producer in news.connected.iter().filter_map(|producer| group.producers.get(producer)) {
            // Others are fetched from by one aggregator, or by two for some seconds.
            let relations = &self.site.relations;
            if relations.collected_by(&producer.daemon).len() > 1 || relations.group_of(&producer.daemon).is_some() {
                self.deletions.counts.entry(producer.daemon.clone()).or_default().connect(daemon, now);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_builds_with_the_defect_are_known_by_their_version() {
        for (version, has_defect) in [
            ("4.5.1.210-279bd", true),
            ("4.5.1.176-1a2b3", true),
            ("4.5.1.175-1a2b3", false),
            ("UNKNOWN", true),
            ("4.5.1", false),
            ("4.5.3.2-348a8", false),
            ("", false),
        ] {
            assert_eq!(loses_count(version), has_defect, "{version}");
        }
    }
}
