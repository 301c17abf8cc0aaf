//! Keeps ldmsds of the development branch from deadlocking when metric sets are deleted.
//!
//! Since build 176 of 4.5.1, a daemon from which several aggregators fetch drops references to their connections with
//! each set that it deletes. When a reference count is used up, the daemon hangs permanently
//! ([`crate::ldmsd::operations::deletions`]).
//!
//! maestro therefore counts the lost references too. If a change would use up the count, all aggregators disconnect
//! from the daemon first, and reconnect after the change. That costs each of the daemon's other sets at most one
//! sample. Connections whose count is half used up are renewed in the same way, because samplers that come and go also
//! use it up.
//!
//! When no such build is in use any more, [`DeletionGuard::filter`] and the counting can go. The disconnections must
//! stay, because handovers need them too ([`crate::ldmsd::operations::moving`]).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::controller::cluster::downstream;
use crate::controller::cluster::downstream::{Edges, Hop, collectors, hops_from};
use crate::controller::cluster::views::DaemonViews;
use crate::controller::daemon::{GatedChanges, ObserveOutcome, Reason, Span, Wait};
use crate::controller::facts::view::{CollectionState, ProducerView};
use crate::controller::group::GroupPlanner;
use crate::controller::group::plan::{Deletion, Disconnection};
use crate::controller::state::ClusterState;
use crate::desired::Change;
use crate::ldmsd::observation::ProducerState;
use crate::util::{MonoTime, Name, Now};

/// The references that a new connection has in addition to one for each of its sets.
const SPARE_REFERENCES: usize = 3;
/// The time limit for the aggregators to disconnect. A slow one needs several attempts to stop a producer between two
/// ticks, and a deletion without it can lose its sets permanently.
const DISCONNECT_TIMEOUT: Duration = Duration::from_secs(60);
/// The time limit for the daemons to apply their changes.
const DELETION_TIMEOUT: Duration = Duration::from_secs(5);
/// How late an aggregator may report a new connection.
const REPORTING_DELAY: Duration = Duration::from_secs(5);
/// The time from the last deletion until connections with a half-used reference count are renewed, because more sets
/// may disappear or return.
const RENEWAL_DELAY: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(in crate::controller) struct DeletionGuard {
    lost_references: BTreeMap<Name, LostReferences>,
    /// The daemons from which all aggregators must currently stay disconnected.
    disconnections: BTreeMap<Name, Disconnection>,
    /// The daemons whose connections have lost half of their references, and when to reconnect their aggregators.
    renewals: BTreeMap<Name, MonoTime>,
}

/// A step in the disconnection of a daemon, to which the planners and reconcilers must react.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::controller) enum Transition {
    /// The downstream aggregators must disconnect from this daemon.
    Started(Name),
    /// All connections to `daemon` have closed, so the `waiting` daemons may delete their sets.
    Disconnected { daemon: Name, waiting: Vec<Name> },
    /// The downstream aggregators, which were told at `since` to disconnect from `daemon`, may reconnect.
    Ended { daemon: Name, since: MonoTime },
}

/// The references that one daemon has dropped from its connections.
#[derive(Debug, Default)]
struct LostReferences {
    total: usize,
    /// The losses within [`REPORTING_DELAY`]. They may already affect a connection that has not been reported yet.
    recent: Vec<(MonoTime, usize)>,
    /// The value of `total` when each aggregator connected. Aggregators that connected before maestro started are
    /// missing.
    total_at_connect: BTreeMap<Name, usize>,
}

impl LostReferences {
    fn add(&mut self, references: usize, now: MonoTime) {
        self.total += references;
        self.recent.retain(|(time, _)| now < *time + REPORTING_DELAY);
        self.recent.push((now, references));
    }

    fn on_connected(&mut self, aggregator: &Name, now: MonoTime) {
        let recent = self.recent.iter().filter(|(time, _)| now < *time + REPORTING_DELAY);
        let recently_lost: usize = recent.map(|(_, references)| references).sum();
        self.total_at_connect.insert(aggregator.clone(), self.total - recently_lost);
    }
}

/// How far the reference counts of the connections to a daemon have run down.
struct RefcountLoss {
    connections: usize,
    /// The number of references that the connection with the fewest ready sets started with.
    capacity: usize,
    /// The number of references that the oldest connection has lost.
    used: usize,
}

impl DeletionGuard {
    pub(in crate::controller) fn disconnections(&self) -> &BTreeMap<Name, Disconnection> {
        &self.disconnections
    }

    /// Holds the deletions that could deadlock `daemon` or a downstream aggregator, and starts disconnecting the
    /// endangered daemons. The deletions pass once the disconnection is complete.
    #[must_use]
    pub(in crate::controller) fn filter(
        &mut self,
        state: &ClusterState,
        daemon: &Name,
        changes: &mut GatedChanges,
        now: Now,
    ) -> Vec<Transition> {
        let deleted = sets_deleted_by(state, daemon, changes.releasable(), now);
        if deleted == 0 {
            return Vec::new();
        }
        let sets_at_stake = deleted + sets_of_down_producers(state, daemon);
        let mut endangered = holders_of_sets(state, daemon);
        endangered.retain(|holder| self.is_endangered(state, holder, sets_at_stake));
        if endangered.is_empty() {
            return Vec::new();
        }
        let mut hold = |wait: Wait| changes.hold(|change| change.deletes_sets().then(|| wait.clone()));
        if endangered.iter().any(|holder| has_remote_collectors(state, holder)) {
            hold(Wait::new(Reason::RemoteCollectors, Span::Long, now.mono + RENEWAL_DELAY));
            return Vec::new();
        }
        hold(Wait::new(Reason::Disconnection, Span::Brief, None));
        endangered.iter().map(|holder| self.disconnect(holder, Some((daemon, Deletion::Withheld)), now.mono)).collect()
    }

    /// Counts the references that the changes of a daemon cost.
    pub(in crate::controller) fn on_changes_sent(
        &mut self,
        state: &ClusterState,
        daemon: &Name,
        changes: &[Change],
        now: Now,
    ) {
        if !changes.iter().any(Change::deletes_sets) {
            return;
        }
        let deleted = sets_deleted_by(state, daemon, changes.iter(), now);
        if deleted > 0 {
            for holder in holders_of_sets(state, daemon) {
                self.record_deletion(state, &holder, deleted, now.mono);
            }
        }
        // Also a stop whose sets have vanished meanwhile ends the wait of a disconnection.
        for Disconnection { waiting, is_complete, .. } in self.disconnections.values_mut() {
            if let Some(deletion) = waiting.get_mut(daemon).filter(|it| *is_complete || **it == Deletion::Withheld) {
                *deletion = Deletion::Sent;
            }
        }
    }

    /// Keeps all aggregators disconnected from `daemon` until the `waiting` daemon has applied its changes.
    #[must_use]
    pub(in crate::controller) fn disconnect(
        &mut self,
        daemon: &Name,
        waiting: Option<(&Name, Deletion)>,
        now: MonoTime,
    ) -> Transition {
        let disconnection = self.disconnections.entry(daemon.clone()).or_insert_with(|| Disconnection {
            since: now,
            until: now + DISCONNECT_TIMEOUT,
            is_complete: false,
            waiting: BTreeMap::new(),
        });
        if let Some((waiting, deletion)) = waiting {
            disconnection.waiting.insert(waiting.clone(), deletion);
        }
        Transition::Started(daemon.clone())
    }

    /// Records what a daemon's report has shown: applied changes, deleted sets and new connections.
    pub(in crate::controller) fn on_observed(
        &mut self,
        state: &ClusterState,
        daemon: &Name,
        outcome: &ObserveOutcome,
        now: MonoTime,
    ) {
        if outcome.order_completed {
            let has_sent =
                |disconnection: &&mut Disconnection| disconnection.waiting.get(daemon) == Some(&Deletion::Sent);
            for disconnection in self.disconnections.values_mut().filter(has_sent) {
                if outcome.has_skipped_deletions {
                    disconnection.waiting.insert(daemon.clone(), Deletion::Withheld);
                } else {
                    disconnection.waiting.remove(daemon);
                }
            }
        }
        if outcome.sets_deleted > 0 {
            for holder in holders_of_sets(state, daemon) {
                self.record_deletion(state, &holder, outcome.sets_deleted, now);
                if self.is_half_used(state, &holder) {
                    self.renewals.insert(holder, now + RENEWAL_DELAY);
                }
            }
        }
        let Some(group) = state.site.group_of(daemon) else { return };
        for producer in outcome.connected.iter().filter_map(|producer| group.producers.get(producer)) {
            // Any other sampler has one connection, or two for a few seconds.
            let source = &producer.daemon;
            if state.site.relations.collected_by(source).len() > 1 || state.is_aggregator(source) {
                self.lost_references.entry(source.clone()).or_default().on_connected(daemon, now);
            }
        }
    }

    /// Starts the renewals that are due, and advances the disconnections.
    #[must_use]
    pub(in crate::controller) fn poll(&mut self, state: &ClusterState, now: MonoTime) -> Vec<Transition> {
        let mut transitions = self.start_renewals(state, now);
        self.disconnections.retain(|daemon, disconnection| {
            if !disconnection.is_complete && (is_disconnected(state, daemon) || now >= disconnection.until) {
                disconnection.is_complete = true;
                disconnection.until = now + DELETION_TIMEOUT;
                let waiting = disconnection.waiting.keys().cloned().collect();
                transitions.push(Transition::Disconnected { daemon: daemon.clone(), waiting });
            }
            let has_ended =
                disconnection.is_complete && (disconnection.waiting.is_empty() || now >= disconnection.until);
            if has_ended {
                transitions.push(Transition::Ended { daemon: daemon.clone(), since: disconnection.since });
            }
            !has_ended
        });
        transitions
    }

    pub(in crate::controller) fn retain(&mut self, state: &ClusterState) {
        self.lost_references.retain(|daemon, _| state.site.cluster.daemons.contains_key(daemon));
        self.renewals.retain(|daemon, _| state.daemons.manages(daemon));
        self.disconnections.retain(|daemon, _| state.site.cluster.daemons.contains_key(daemon));
    }

    pub(in crate::controller) fn next_deadline(&self) -> Option<MonoTime> {
        let timeouts = self.disconnections.values().map(|disconnection| disconnection.until);
        timeouts.chain(self.renewals.values().copied()).min()
    }

    fn start_renewals(&mut self, state: &ClusterState, now: MonoTime) -> Vec<Transition> {
        let due: Vec<Name> = self.renewals.extract_if(.., |_, time| *time <= now).map(|(daemon, _)| daemon).collect();
        let mut transitions = Vec::new();
        for daemon in due {
            if !self.is_half_used(state, &daemon) || has_remote_collectors(state, &daemon) {
                continue;
            }
            if has_handovers_nearby(state, &daemon) {
                self.renewals.insert(daemon, now + RENEWAL_DELAY);
            } else {
                transitions.push(self.disconnect(&daemon, None, now));
            }
        }
        transitions
    }

    fn record_deletion(&mut self, state: &ClusterState, daemon: &Name, sets: usize, now: MonoTime) {
        if let Some(refcount_loss) = self.refcount_loss(state, daemon) {
            self.lost_references.entry(daemon.clone()).or_default().add((refcount_loss.connections - 1) * sets, now);
        }
    }

    /// Returns whether deleting this number of sets could use up a reference count of `daemon`.
    fn is_endangered(&self, state: &ClusterState, daemon: &Name, sets: usize) -> bool {
        if self.disconnections.get(daemon).is_some_and(|disconnection| disconnection.is_complete) {
            return false;
        }
        self.refcount_loss(state, daemon).is_some_and(|refcount_loss| {
            sets > refcount_loss.capacity.saturating_sub(refcount_loss.used) / refcount_loss.connections
        })
    }

    fn is_half_used(&self, state: &ClusterState, daemon: &Name) -> bool {
        self.refcount_loss(state, daemon).is_some_and(|refcount_loss| refcount_loss.used > refcount_loss.capacity / 2)
    }

    /// Returns `None` if any number of sets can safely be deleted on `daemon`.
    fn refcount_loss(&self, state: &ClusterState, daemon: &Name) -> Option<RefcountLoss> {
        let observed = state.daemons.get(daemon)?.observed();
        if !observed.ldms.deletions_can_deadlock() {
            return None;
        }
        let fetching_aggregators = fetching_aggregators(state, daemon);
        let connections = fetching_aggregators.len() + usize::from(has_remote_collectors(state, daemon));
        if connections < 2 {
            return None;
        }
        // The aggregators may not have reported the sets that the daemon has just lost.
        let offered = observed.plugins.values().map(|plugin| plugin.sets.len()).sum::<usize>()
            + observed.producers.values().map(|producer| producer.ready_sets().count()).sum::<usize>();
        let capacity = SPARE_REFERENCES + fetching_aggregators.iter().map(|(_, sets)| *sets).min()?.min(offered);
        let lost = self.lost_references.get(daemon);
        let total = lost.map_or(0, |lost| lost.total);
        let used_by = |aggregator: &Name| match lost.and_then(|lost| lost.total_at_connect.get(aggregator)) {
            Some(total_at_connect) => total - total_at_connect,
            // The connection is older than this process, so any number of its references may be used up.
            None if state.site.relations.groups_above(daemon).collect::<BTreeSet<_>>().len() > 1 => total + capacity,
            // With one group, references are lost only during the overlap of a move.
            None => total + capacity / 4,
        };
        let used = fetching_aggregators.iter().map(|(aggregator, _)| used_by(aggregator)).max()?;
        Some(RefcountLoss { connections, capacity, used })
    }
}

fn sets_deleted_by<'c>(
    state: &ClusterState,
    daemon: &Name,
    changes: impl Iterator<Item = &'c Change>,
    now: Now,
) -> usize {
    let estimate = |producer: &Name| state.set_counts().of(daemon, [producer]).into_values().sum();
    state.daemons.get(daemon).map_or(0, |reconciler| reconciler.sets_deleted_by(changes, estimate, now))
}

/// Returns the aggregators that fetch from a daemon, each with the number of ready sets that it has reported.
fn fetching_aggregators<'a>(state: &'a ClusterState, daemon: &'a Name) -> Vec<(&'a Name, usize)> {
    let hops = hops_from(&state.site, daemon, Edges::Running(&state.daemons));
    let working = hops.filter_map(|hop| Some((hop.aggregator, fetching_view(state, &hop)?.ready)));
    working.chain(hung_aggregators(state, daemon)).collect()
}

/// Like [`fetching_aggregators`], for those that are down but have not closed their connections.
fn hung_aggregators<'a>(state: &'a ClusterState, daemon: &'a Name) -> impl Iterator<Item = (&'a Name, usize)> {
    collectors(&state.site, daemon).filter_map(|(aggregator, producer)| {
        let hung = state.daemons.get(aggregator).filter(|found| !found.is_up() && found.view().is_silent())?;
        let ready = hung.observed().producers.get(producer)?.ready_sets().count();
        (ready > 0).then_some((aggregator, ready))
    })
}

/// An aggregator that was still connecting counts as fetching, because it may have looked up sets since its last report.
fn fetching_view<'a>(state: &'a ClusterState, hop: &Hop<'_>) -> Option<&'a ProducerView> {
    state.daemons.running(hop.aggregator, hop.producer).filter(|view| view.state() != CollectionState::StandsBy)
}

/// Returns a daemon, and all downstream aggregators that have copies of its sets.
fn holders_of_sets(state: &ClusterState, daemon: &Name) -> BTreeSet<Name> {
    let edges = Edges::Running(&state.daemons);
    let hops = downstream::walk(&state.site, daemon, edges, |hop| fetching_view(state, hop).is_some());
    hops.iter().map(|hop| hop.aggregator).chain([daemon]).cloned().collect()
}

/// Counts the sets that an aggregator still lists for daemons that are down. It may have deleted them already.
fn sets_of_down_producers(state: &ClusterState, aggregator: &Name) -> usize {
    let Some(group) = state.site.group_of(aggregator) else { return 0 };
    let Some(view) = state.daemons.of(aggregator) else { return 0 };
    let is_down = |name: &Name| {
        group.producers.get(name).is_some_and(|producer| state.daemons.contact(&producer.daemon).is_down())
    };
    view.producers.iter().filter(|(name, _)| is_down(name)).map(|(_, producer)| producer.ready).sum()
}

/// Returns whether aggregators of other maestro instances collect from a daemon. This instance cannot disconnect those.
fn has_remote_collectors(state: &ClusterState, daemon: &Name) -> bool {
    state.site.relations.groups_above(daemon).any(|group| !state.planners.contains_key(group))
}

/// Returns whether producers are being handed over in a daemon's own group, or in a group that collects from it.
fn has_handovers_nearby(state: &ClusterState, daemon: &Name) -> bool {
    let groups = state.site.relations.groups_above(daemon).chain(state.site.relations.group_of(daemon));
    !groups.filter_map(|group| state.planners.get(group)).all(GroupPlanner::is_at_rest)
}

/// Returns whether no aggregator that this maestro instance can change fetches from a daemon.
fn is_disconnected(state: &ClusterState, daemon: &Name) -> bool {
    collectors(&state.site, daemon).all(|(aggregator, producer)| {
        let observed = state.daemons.observed(aggregator).and_then(|observed| observed.producers.get(producer));
        let running = state.daemons.running(aggregator, producer);
        !state.daemons.is_up(aggregator)
            || state.drains.is_paused(aggregator)
            || running.is_some_and(|running| running.state() == CollectionState::StandsBy)
            || observed.is_none_or(|observed| matches!(observed.state, ProducerState::Stopped | ProducerState::Standby))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::agent::Observed;
    use crate::controller::fakes::{at, bring_up, bring_up_with, collecting, name, producers};
    use crate::desired::Subject;
    use crate::ldmsd::{Command, LdmsVersion, Verb};

    /// Returns a cluster in which both aggregators fetch from `s-1`, which has one plugin. Its version says nothing.
    fn fetched_twice(ldms: LdmsVersion) -> ClusterState {
        let mut state = collecting();
        bring_up(&mut state, "a-2", &["s-1-ep"], 5);
        let observed = Observed {
            version: Some("4.6.0".into()),
            ldms: Some(ldms),
            producers: Some(producers(&["x"], 9)),
            ..Observed::default()
        };
        bring_up_with(&mut state, "s-1", observed, 5);
        state
    }

    /// Passes a stop that deletes nine sets on `s-1` through the guard. Returns whether it is sent, and the transitions.
    fn delete(guard: &mut DeletionGuard, state: &ClusterState, second: u64) -> (bool, Vec<Transition>) {
        let change = Change::visible(Subject::ProducerStopped(name("x")), vec![Command::new(Verb::PrdcrStop).into()]);
        let mut changes: GatedChanges = [change].into_iter().collect();
        let transitions = guard.filter(state, &name("s-1"), &mut changes, at(second));
        let sent = changes.resolve().changes;
        guard.on_changes_sent(state, &name("s-1"), &sent, at(second));
        (!sent.is_empty(), transitions)
    }

    #[test]
    fn dangerous_deletion_waits_until_the_aggregators_have_disconnected() {
        let mut state = fetched_twice(LdmsVersion::Main);
        let daemon = name("s-1");
        let mut guard = DeletionGuard::default();
        assert_eq!(delete(&mut guard, &state, 10), (false, vec![Transition::Started(daemon.clone())]));
        assert_eq!(guard.poll(&state, at(11).mono), []);

        bring_up(&mut state, "a-1", &[], 12);
        bring_up(&mut state, "a-2", &[], 12);
        let disconnected = Transition::Disconnected { daemon: daemon.clone(), waiting: vec![daemon.clone()] };
        assert_eq!(guard.poll(&state, at(12).mono), [disconnected]);
        assert_eq!(delete(&mut guard, &state, 12), (true, vec![]));

        let skipped =
            ObserveOutcome { order_completed: true, has_skipped_deletions: true, ..ObserveOutcome::default() };
        guard.on_observed(&state, &daemon, &skipped, at(12).mono);
        assert_eq!(guard.poll(&state, at(12).mono), [], "the order has missed its gap between ticks");
        assert_eq!(delete(&mut guard, &state, 13), (true, vec![]));

        let applied = ObserveOutcome { order_completed: true, ..ObserveOutcome::default() };
        guard.on_observed(&state, &daemon, &applied, at(13).mono);
        assert!(
            matches!(&guard.poll(&state, at(13).mono)[..], [Transition::Ended { daemon: ended, .. }] if *ended == daemon)
        );
    }

    #[test]
    fn deletion_passes_on_a_version_without_the_defect() {
        assert_eq!(delete(&mut DeletionGuard::default(), &fetched_twice(LdmsVersion::V45), 10), (true, vec![]));
    }
}
