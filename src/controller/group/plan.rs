//! The input and the output of a group's planner.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use crate::config::model::{AggregatorGroup, Coverage, Daemon, Producer, SetIdentity, Share};
use crate::controller::checkpoint::Checkpoint;
use crate::controller::cluster::downstream;
use crate::controller::cluster::downstream::{Edges, Hop, collectors};
use crate::controller::cluster::views::DaemonViews;
use crate::controller::facts::drains::Drains;
use crate::controller::facts::settings::Settings;
use crate::controller::facts::update_schedule::{ExactTiming, Intervals, MAX_FAST_INTERVAL, UpdateSchedule};
use crate::controller::facts::view::{CollectionState, DaemonView, ProducerView};
use crate::desired::{Assignment, IndexedCluster};
use crate::report::{ClusterEvent, Moving};
use crate::util::time::earlier;
use crate::util::{MonoTime, Name, NameSet, Now};

/// Everything that the planner of one group may read.
#[derive(Clone, Copy)]
pub(crate) struct PlanContext<'a> {
    /// The name of the group.
    pub(crate) name: &'a Name,
    pub(crate) group: &'a AggregatorGroup,
    pub(crate) site: &'a IndexedCluster,
    pub(crate) schedule: &'a UpdateSchedule,
    pub(crate) views: &'a dyn DaemonViews,
    pub(crate) drains: &'a Drains,
    pub(crate) settings: &'a Settings,
    /// The unresponsive aggregators, of any group, whose producers have been taken over.
    pub(crate) replaced: &'a BTreeSet<Name>,
    /// Lists the shares (parts) of the producers that a previous run has split.
    pub(crate) checkpoint: &'a Checkpoint,
    /// The daemons from which all aggregators must currently stay disconnected.
    pub(crate) disconnections: &'a BTreeMap<Name, Disconnection>,
    /// How many producers each aggregator has memory for, if that is fewer than its group has.
    pub(crate) producer_limits: &'a BTreeMap<Name, u32>,
    /// Whether the groups from which this group collects have their metric sets.
    pub(crate) is_upstream_ready: bool,
    /// Whether the group is balanced by the weight of its metric sets.
    pub(crate) is_weighed: bool,
    /// Until when no handover may begin, because a neighboring level is handing producers over.
    pub(crate) handovers_blocked_until: Option<MonoTime>,
    /// Whether the views may be seconds older than their times say.
    pub(crate) is_overloaded: bool,
    /// When the last overload ended.
    pub(crate) caught_up_at: Option<MonoTime>,
    pub(crate) now: Now,
}

impl<'a> PlanContext<'a> {
    /// Returns the aggregators of the group that are up.
    pub(crate) fn up(self) -> impl Iterator<Item = (&'a Name, &'a DaemonView)> {
        self.group.aggregators.iter().filter_map(move |name| Some((name, self.views.up(name)?)))
    }

    /// Returns the aggregators of the group whose state maestro cannot read.
    pub(crate) fn unreadable(self) -> impl Iterator<Item = &'a Name> {
        self.group.aggregators.iter().filter(move |name| self.views.contact(name).is_unreadable())
    }

    /// Returns whether all storage policies that work on an aggregator, and more, work on another member.
    pub(crate) fn lacks_policies(self, aggregator: &Name) -> bool {
        let failing = |view: &'a DaemonView| view.failing_policies().collect::<BTreeSet<_>>();
        let own = self.views.up(aggregator).map_or_default(failing);
        let mut others = self.up().filter(|(_, other)| other.source.is_configured).map(|(_, other)| failing(other));
        !own.is_empty() && others.any(|other| other.len() < own.len() && other.is_subset(&own))
    }

    /// Returns the subset of `daemons` that is paused.
    pub(crate) fn paused_among<'n>(self, daemons: impl IntoIterator<Item = &'n Name>) -> NameSet {
        daemons.into_iter().filter(|daemon| self.drains.is_paused(daemon)).cloned().collect()
    }

    /// Returns whether the downstream aggregators are connected to an aggregator, as far as is known. After the
    /// aggregator restarts, they miss its samples until they reconnect.
    pub(crate) fn is_connected_downstream(self, aggregator: &Name) -> bool {
        collectors(self.site, aggregator).all(|(downstream, producer)| {
            let view = self.views.running(downstream, producer);
            !self.replaced.contains(aggregator)
                && !self.views.is_starting(downstream, producer)
                && view.is_none_or(|view| view.state() != CollectionState::Connecting && !view.is_dead())
                && !self.is_left_stopped(downstream, producer)
        })
    }

    /// Returns whether a producer is stopped on an aggregator that may be working, in a group that maestro cannot reach.
    fn is_left_stopped(self, aggregator: &Name, producer: &Name) -> bool {
        let found = || self.views.observed(aggregator)?.producers.get(producer);
        let mut members = self.site.group_of(aggregator).into_iter().flat_map(|group| &group.aggregators);
        self.views.contact(aggregator).is_hung()
            && found().is_some_and(|found| !found.state.is_started())
            && !members.any(|member| self.views.is_up(member))
    }

    /// Returns the paused aggregators, on any level, through which the samples of an aggregator flow. They would lose
    /// samples in a handover, because maestro cannot give them a temporary updater.
    pub(crate) fn paused_downstream(self, aggregator: &Name) -> NameSet {
        // This instance does not know the producers of another maestro instance's aggregator.
        let may_collect = |hop: &Hop<'_>| match self.views.observed(hop.aggregator) {
            Some(_) => self.views.running(hop.aggregator, hop.producer).is_some_and(|view| !view.is_idle),
            None => self.views.is_up(hop.aggregator),
        };
        let hops = downstream::walk(self.site, aggregator, Edges::Configured, may_collect);
        self.paused_among(hops.iter().map(|hop| hop.aggregator))
    }

    /// Returns when the earliest boost starts, or has started, that awaits the first samples of a producer on
    /// `aggregator` or downstream of it.
    pub(crate) fn first_fetch_start(self, aggregator: &Name, producer: &Name) -> Option<MonoTime> {
        let observed = self.views.observed(aggregator).and_then(|observed| observed.producers.get(producer));
        let sets: Vec<&str> = observed.into_iter().flat_map(|found| &found.sets).map(|set| &*set.instance).collect();
        let own = self.views.boosts(aggregator).and_then(|boosts| boosts.start_for(producer));
        let hops = downstream::walk(self.site, aggregator, Edges::Configured, |_| true).into_iter();
        hops.filter_map(|hop| self.views.boosts(hop.aggregator)?.start_for_sets(hop.producer, &sets)).chain(own).min()
    }

    /// Returns whether a boost downstream of `to` would fetch the sets that a producer has on `from` before their missed
    /// tick, and so store a sample twice. At short intervals, no move is that exact.
    pub(crate) fn would_fetch_early(self, from: &Name, producer: &Name, to: &Name) -> bool {
        let observed = self.views.observed(from).and_then(|observed| observed.producers.get(producer));
        let sets: Vec<&str> = observed.into_iter().flat_map(|found| &found.sets).map(|set| &*set.instance).collect();
        let fetches = |hop: &Hop<'_>| {
            self.views
                .boosts(hop.aggregator)
                .is_some_and(|boosts| boosts.fetches_any(hop.producer, &sets, self.now.mono))
        };
        self.schedule.all_ticked_after(self.name) > MAX_FAST_INTERVAL
            && downstream::walk(self.site, to, Edges::Configured, |_| true).iter().any(fetches)
    }

    /// Returns whether the sets of a producer are deliberately left unready on an aggregator until their missed tick or
    /// that of a slow boost, and the boost has yet to finish with them.
    pub(crate) fn awaits_missed_tick(self, aggregator: &Name, producer: &Name) -> bool {
        self.views.boosts(aggregator).is_some_and(|boosts| boosts.is_deferred(producer))
    }

    /// Returns whether an updater matches any set that a producer offers to an aggregator. Sets that no updater matches
    /// are expected never to become ready, or never to change.
    pub(crate) fn is_matched_by_updater(
        self,
        updaters: &[Option<Coverage>],
        aggregator: &Name,
        producer: &Name,
    ) -> bool {
        let observed = self.views.observed(aggregator).and_then(|daemon| daemon.producers.get(producer));
        let share = self.share(producer);
        let matches = |coverage: &Coverage| {
            let offered = observed.into_iter().flat_map(|observed| &observed.sets);
            let mut offered = offered.filter(|set| share.is_none_or(|share| share.sets.contains_key(&set.instance)));
            coverage.has(producer) && offered.any(|set| coverage.fetches(set))
        };
        updaters.iter().any(|coverage| coverage.as_ref().is_none_or(matches))
    }

    pub(crate) fn intervals(self) -> &'a Intervals {
        self.schedule.intervals(self.name)
    }

    /// Returns the time until a regular tick has looked up the first set that a producer offers to an aggregator.
    pub(crate) fn first_lookup_after(self, aggregator: &Name, producer: &Name) -> Duration {
        let observed = self.views.observed(aggregator).and_then(|daemon| daemon.producers.get(producer));
        let share = self.share(producer);
        let offered = observed.into_iter().flat_map(|observed| &observed.sets);
        let own = offered.filter(|set| share.is_none_or(|share| share.sets.contains_key(&set.instance)));
        self.intervals().first_lookup_after(Some(producer), own.map(SetIdentity::from))
    }

    pub(crate) fn exact_timing(self) -> &'a ExactTiming {
        self.schedule.exact(self.name)
    }

    pub(crate) fn daemon_of(self, producer: &Name) -> Option<&'a Name> {
        Some(&self.group.producers.get(producer)?.daemon)
    }

    /// Returns whether an aggregator can collect a producer without waiting for the daemon to connect.
    pub(super) fn can_connect(self, aggregator: &Name, producer: &Name) -> bool {
        let view = self.views.up(aggregator).and_then(|aggregator| aggregator.producers.get(producer));
        !self.group.producers.get(producer).is_some_and(Producer::is_advertised)
            || view.is_some_and(ProducerView::is_advertising)
    }

    /// Returns the view of the daemon behind a producer.
    pub(crate) fn source(self, producer: &Name) -> Option<&'a DaemonView> {
        self.views.of(self.daemon_of(producer)?)
    }

    /// Returns whether the daemon behind a producer has periodic plugins, and does not aggregate.
    pub(crate) fn is_sampler(self, producer: &Name) -> bool {
        self.daemon_of(producer).is_some_and(|daemon| {
            self.site.group_of(daemon).is_none() && self.site.should_sample(daemon) && !self.site.may_be_idle(daemon)
        })
    }

    /// Returns whether a producer may be without metric sets, because all samplers behind it wait for jobs, mounts or
    /// messages.
    pub(crate) fn may_be_idle(self, producer: &Name) -> bool {
        let Some(daemon) = self.daemon_of(producer) else { return false };
        let Some((group, view)) = self.site.group_of(daemon).zip(self.views.up(daemon)) else {
            return self.site.may_be_idle(daemon);
        };
        let started = view.producers.iter().filter(|(_, view)| view.is_connected && !view.is_idle);
        let mut sources = started.filter_map(|(name, _)| group.producers.get(name)).peekable();
        sources.peek().is_some() && sources.all(|source| self.site.may_be_idle(&source.daemon))
    }

    /// Returns whether the daemon behind a producer is known to be down.
    pub(crate) fn is_down(self, producer: &Name) -> bool {
        self.source(producer).is_some_and(|view| view.contact.is_down())
    }

    /// Returns whether maestro configures the daemon behind a producer.
    pub(crate) fn is_managed(self, producer: &Name) -> bool {
        self.daemon_of(producer).is_some_and(|daemon| self.site.cluster.is_managed(daemon))
    }

    /// Returns whether the daemon behind a producer authenticates with munge.
    pub(crate) fn source_uses_munge(self, producer: &Name) -> bool {
        let daemon =
            self.group.producers.get(producer).and_then(|source| self.site.cluster.daemons.get(&source.daemon));
        daemon.is_some_and(Daemon::uses_munge)
    }

    /// Returns the subset of a split sampler's sets that a producer collects; `None` for a whole producer.
    pub(crate) fn share(self, producer: &Name) -> Option<&'a Share> {
        self.group.producers.get(producer)?.share.as_ref()
    }
}

/// The result of planning a group.
#[derive(Debug, Default)]
pub(crate) struct PlanOutcome {
    /// The aggregators whose assignment has changed, each with its new assignment.
    pub(crate) assignments: Vec<(Name, Arc<Assignment>)>,
    /// The producers whose sets now reach their aggregator, or the downstream levels, by a new path.
    pub(crate) moved: Vec<(MovePhase, Moving)>,
    /// Events for operators.
    pub(crate) events: Vec<ClusterEvent>,
    pub(crate) taken_over: Vec<CompletedTakeover>,
    /// The daemons from which all aggregators must disconnect, each with the aggregator that then gives up producers.
    pub(crate) to_disconnect: BTreeSet<(Name, Name)>,
    /// The daemons to which all aggregators must reconnect.
    pub(crate) to_renew: BTreeSet<Name>,
    /// The stores that have been failed over, and whose duplicates only an overdue stop could end.
    pub(crate) slow_stores: BTreeSet<Name>,
    /// The downstream aggregators to query at once, each with a producer.
    pub(crate) to_poll: BTreeSet<(Name, Name)>,
    /// Whether the group is waiting for metric sets that its aggregators do not have yet.
    pub(crate) awaits_sets: bool,
    /// When the metric sets must be surveyed again at the latest.
    pub(crate) survey_at: Option<MonoTime>,
    /// When to plan again even if nothing changes.
    pub(crate) requeue_at: Option<MonoTime>,
    /// Whether the preferred aggregator of a producer has changed, which the checkpoint must record.
    pub(crate) homes_changed: bool,
}

impl PlanOutcome {
    /// Requests the boosts for producers that start on `owner`, and whose sets come from no other member.
    pub(super) fn boost_first_start(&mut self, owner: &Name, producers: NameSet) {
        self.moved.push((MovePhase::Starting, Moving { from: owner.clone(), to: owner.clone(), producers }));
    }

    /// Requests another plan no later than `deadline`.
    pub(crate) fn requeue_by(&mut self, deadline: impl Into<Option<MonoTime>>) {
        self.requeue_at = earlier(self.requeue_at, deadline.into());
    }
}

/// All producers of a failed aggregator are ready on their new owners. Their samples have yet to arrive downstream.
#[derive(Debug)]
pub(crate) struct CompletedTakeover {
    pub(crate) aggregator: Name,
    pub(crate) failed_at: MonoTime,
    /// When each producer's metric sets became ready on its new aggregator, plus their wait for a regular tick.
    pub(crate) ready_at: BTreeMap<Name, MonoTime>,
    /// The producers have stayed with the process that had stopped responding, and nothing shows that it stood still.
    pub(crate) may_have_worked: bool,
    /// The process that had failed responds again.
    pub(crate) has_resumed: bool,
    /// If `false`, more producers of the same failure may follow.
    pub(crate) is_complete: bool,
}

/// The samples of a producer pass again, after their path has been blocked.
#[derive(Debug)]
pub(crate) struct Interruption {
    pub(crate) producer: Name,
    /// `None` if this maestro instance has not seen the loss begin.
    pub(crate) delivered_until: Option<MonoTime>,
    pub(crate) ready_at: MonoTime,
    /// The report waits at most until this time for a member to fetch the producer's metric sets.
    pub(crate) due_at: MonoTime,
}

/// The progress of a move, which decides where its metric sets need a boost
/// ([`crate::controller::first_fetch::boosting`]).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MovePhase {
    /// The previous aggregator has failed. The new aggregator and the downstream levels need a boost.
    Lost,
    /// The new aggregator is starting the producers, and needs a boost.
    Starting,
    /// The new aggregator has taken over, and the previous one is stopping. The downstream levels need a boost.
    TakenOver,
    /// Like `TakenOver`, but the previous aggregator may not have delivered the latest samples.
    Released,
}

/// A period in which no aggregator is connected to a daemon, so that metric sets can be deleted safely.
#[derive(Debug)]
pub(crate) struct Disconnection {
    pub(crate) since: MonoTime,
    /// The deadline of the current phase: disconnecting or, once that is complete, deleting.
    pub(crate) until: MonoTime,
    /// Whether all connections have closed.
    pub(crate) is_complete: bool,
    /// The daemons that are waiting to delete sets.
    pub(crate) waiting: BTreeMap<Name, Deletion>,
}

/// How far the deletion is for which a daemon waits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Deletion {
    /// A handover will ask for it once the disconnection is complete. Any earlier deletion is another one.
    Deferred,
    /// The daemon's reconciler has asked for it.
    Withheld,
    Sent,
}

impl Disconnection {
    /// Returns a disconnection from `aggregator`, or one further downstream for which it waits. An incomplete one comes
    /// first.
    pub(crate) fn downstream_of<'a>(all: &'a BTreeMap<Name, Disconnection>, aggregator: &Name) -> Option<&'a Self> {
        let awaited = all.values().filter(|disconnection| disconnection.waiting.contains_key(aggregator));
        all.get(aggregator).into_iter().chain(awaited).min_by_key(|disconnection| disconnection.is_complete)
    }
}
