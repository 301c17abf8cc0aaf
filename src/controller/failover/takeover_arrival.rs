//! Completes a takeover when its samples arrive on the last level, and reports it with the samples that it lost.
//!
//! One metric set for each new owner serves as a *tracer*. The routine probes of the last level query these sets.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::config::model::Coverage;
use crate::controller::cluster::downstream;
use crate::controller::cluster::downstream::{Edges, Hop};
use crate::controller::cluster::views::DaemonViews;
use crate::controller::facts::copies::{SetCopies, SetCopy};
use crate::controller::failover::last_delivery::{FIRST_FETCH_DELAY, LastDelivery};
use crate::controller::group::plan::CompletedTakeover;
use crate::controller::state::{ClusterState, Connection};
use crate::report::ClusterEvent;
use crate::report::catalog::events::failover::{FailoverComplete, FailoverUndelivered};
use crate::util::{MonoTime, Name, NameSet, Now};

/// The usual time from a set's first fetch on the new owner until the downstream levels have the set.
const USUAL_DOWNSTREAM_DELAY: Duration = Duration::from_secs(1);
/// How long a takeover waits for its samples, in addition to the sampling and fetch intervals along their path.
const ARRIVAL_TIMEOUT: Duration = Duration::from_mins(1);

/// A takeover whose producers are being collected, but whose samples have not been seen on the last level.
#[derive(Debug)]
pub(crate) struct Arrival {
    group: Name,
    takeover: CompletedTakeover,
    /// When the last producer was ready on its new owner.
    collected_at: MonoTime,
    /// When the downstream level was last seen connected to the failed aggregator. Until then, a copy downstream may be
    /// the frozen one that came through that aggregator.
    connected_until: MonoTime,
    /// Without a [`LastDelivery`], only a survey of the new owners can show which sets are being sampled.
    awaits_survey: bool,
    /// The representative sets ([`Tracer`]) that have not arrived on the last level yet.
    tracers: Vec<Tracer>,
    /// For each new owner, the latest time at which its [`Tracer`] set was found to be missing on the last level.
    missing_at: BTreeMap<Name, MonoTime>,
    /// The filters of each group's updaters. They are cached, because compiling their expressions is expensive.
    coverages: BTreeMap<Name, Vec<Coverage>>,
}

/// A metric set whose arrival on the last level shows that a new owner delivers. It was being sampled before the
/// failure.
#[derive(Debug)]
struct Tracer {
    /// The new owner, and the producer of the set there.
    source: Connection,
    set: String,
    schema: String,
    /// The longest time until its next sample has reached the last level.
    transit_time: Duration,
}

impl Arrival {
    pub(crate) fn new(
        state: &ClusterState,
        group: &Name,
        takeover: CompletedTakeover,
        before: Option<&LastDelivery>,
        now: MonoTime,
    ) -> Arrival {
        let tracers = before.map(|before| choose_tracers(state, group, &takeover, before.copies().all()));
        let groups = state.site.cluster.groups.iter();
        let coverages =
            groups.map(|(name, group)| (name.clone(), group.updaters.iter().filter_map(Coverage::of).collect()));
        Arrival {
            group: group.clone(),
            takeover,
            awaits_survey: before.is_none(),
            collected_at: now,
            connected_until: MonoTime::ORIGIN,
            tracers: tracers.unwrap_or_default(),
            missing_at: BTreeMap::new(),
            coverages: coverages.collect(),
        }
    }

    /// Returns the metric sets that have yet to arrive on the last level.
    pub(crate) fn awaited_sets(&self) -> impl Iterator<Item = &str> {
        self.tracers.iter().map(|tracer| tracer.set.as_str())
    }

    /// Returns the awaited metric sets that an aggregator of the last level has not shown yet.
    pub(crate) fn sets_missing_on(&self, state: &ClusterState, aggregator: &Name) -> impl Iterator<Item = &String> {
        self.tracers_missing_on(state, aggregator).map(|tracer| &tracer.set)
    }

    /// Records that an aggregator has listed the `queried` sets or, if that is `None`, all its sets.
    pub(crate) fn on_sets_listed(
        &mut self,
        state: &ClusterState,
        aggregator: &Name,
        queried: Option<&[String]>,
        now: MonoTime,
    ) {
        let missing = self.tracers_missing_on(state, aggregator);
        let confirmed = missing.filter(|tracer| queried.is_none_or(|sets| sets.contains(&tracer.set)));
        let owners: Vec<Name> = confirmed.map(|tracer| tracer.source.aggregator.clone()).collect();
        self.missing_at.extend(owners.into_iter().map(|owner| (owner, now)));
    }

    /// Catches up with the last level. Returns whether the samples have arrived or are overdue.
    pub(crate) fn poll(&mut self, state: &ClusterState, now: MonoTime) -> bool {
        let failed = &self.takeover.aggregator;
        if !state.daemons.is_up(failed) && !state.connections_to(failed).is_empty() {
            self.connected_until = now;
        }
        self.choose_tracers_from_survey(state);
        let mut tracers = std::mem::take(&mut self.tracers);
        tracers.retain(|tracer| self.lacking(state, tracer).next().is_some());
        self.tracers = tracers;
        let transit_time = self.tracers.iter().map(|tracer| tracer.transit_time).max().unwrap_or_default();
        let deadline = self.collected_at + ARRIVAL_TIMEOUT + transit_time;
        (self.tracers.is_empty() && !self.awaits_survey) || now >= deadline
    }

    /// Returns whether this maestro instance still plans for the new owners.
    pub(crate) fn is_followed_here(&self, state: &ClusterState) -> bool {
        self.tracers.iter().all(|tracer| state.planner_of(&tracer.source.aggregator).is_some())
    }

    fn choose_tracers_from_survey(&mut self, state: &ClusterState) {
        if !self.awaits_survey {
            return;
        }
        let members = state.members(&self.group).iter().filter_map(|name| state.daemons.get(name));
        let copies = members.filter(|member| member.view().contact.answers()).map(|member| member.copies());
        let fetched_at = self.collected_at + FIRST_FETCH_DELAY + USUAL_DOWNSTREAM_DELAY;
        if copies.clone().all(|copies| copies.polled_at > Some(fetched_at)) {
            self.tracers = choose_tracers(state, &self.group, &self.takeover, copies.flat_map(SetCopies::all));
            self.awaits_survey = false;
        }
    }

    pub(crate) fn into_event(mut self, state: &ClusterState, before: Option<&LastDelivery>, now: Now) -> ClusterEvent {
        self.missing_at.retain(|_, time| *time > self.collected_at + FIRST_FETCH_DELAY + USUAL_DOWNSTREAM_DELAY);
        let owners = state.planners.get(&self.group).map(|planner| planner.owners());
        for (producer, ready_at) in &mut self.takeover.ready_at {
            if let Some(missing_at) = owners.and_then(|owners| self.missing_at.get(owners.get(producer)?)) {
                *ready_at = *missing_at - FIRST_FETCH_DELAY;
            }
        }
        let gap = before.and_then(|before| before.gap(state, &self.group, &self.takeover.ready_at, now));
        let lacking: NameSet = self.tracers.iter().flat_map(|tracer| self.lacking(state, tracer)).collect();
        let elapsed = self.missing_at.into_values().max().unwrap_or(self.collected_at) - self.takeover.failed_at;
        let (group, aggregator) = (self.group, self.takeover.aggregator);
        let mut policies = state.group(&group).into_iter().flat_map(|group| group.stores.values());
        let may_lose_buffers =
            !self.takeover.has_resumed && policies.any(|policy| state.site.cluster.buffers_rows(policy));
        let event: ClusterEvent = if lacking.is_empty() {
            let has_subscriptions = state.group(&group).is_some_and(|group| !group.subscriptions.is_empty());
            FailoverComplete { group, aggregator, producers: self.takeover.ready_at.len(), elapsed, has_subscriptions }
                .into()
        } else {
            FailoverUndelivered { group, aggregator, lacking, elapsed: now.mono - self.takeover.failed_at }.into()
        };
        if self.takeover.may_have_worked && before.is_some_and(|before| !before.is_observed()) {
            return event.with_possible_loss_in_silence(gap.is_some());
        }
        event.with_loss(gap, before.is_none()).with_lost_buffers(may_lose_buffers)
    }

    fn tracers_missing_on(&self, state: &ClusterState, aggregator: &Name) -> impl Iterator<Item = &Tracer> {
        self.tracers.iter().filter(move |tracer| self.lacking(state, tracer).any(|name| name == *aggregator))
    }

    /// Returns the aggregators at the end of the path of a [`Tracer`] set that have not shown a sample of it since the
    /// takeover.
    fn lacking(&self, state: &ClusterState, tracer: &Tracer) -> impl Iterator<Item = Name> {
        self.destinations(state, tracer).into_iter().filter(move |aggregator| {
            let copy = state.daemons.get(aggregator).and_then(|daemon| daemon.copies().newest(&tracer.set));
            let Some(copy) = copy.filter(|copy| copy.seen_at >= self.collected_at) else { return true };
            if copy.seen_at <= self.connected_until {
                copy.fetched_after < Some(self.collected_at)
            } else {
                copy.sampled_at.is_none()
            }
        })
    }

    /// Returns the last aggregators on the path of a [`Tracer`] set that respond and fetch the set. Returns none if the
    /// new owner no longer has the set, because that is another failure.
    fn destinations(&self, state: &ClusterState, tracer: &Tracer) -> Vec<Name> {
        let Connection { aggregator: owner, producer } = &tracer.source;
        let observed = state.daemons.observed(owner).and_then(|observed| observed.producers.get(producer));
        let has_set = observed.is_some_and(|observed| observed.ready_sets().any(|set| set == tracer.set));
        if !has_set || !state.daemons.is_up(owner) {
            return Vec::new();
        }
        let follow = |hop: &Hop<'_>| {
            hop.ascends(&state.site)
                && state.daemons.contact(hop.aggregator).answers()
                && self.carries(state, hop, tracer)
        };
        let hops = downstream::walk(&state.site, owner, Edges::Planned(state), follow);
        let reached = hops.iter().map(|hop| hop.aggregator).chain([owner]);
        reached.filter(|aggregator| hops.iter().all(|hop| hop.upstream != *aggregator)).cloned().collect()
    }

    /// Returns whether an updater fetches a [`Tracer`] set over a hop.
    fn carries(&self, state: &ClusterState, hop: &Hop<'_>, tracer: &Tracer) -> bool {
        let coverages = state.site.relations.group_of(hop.aggregator).and_then(|group| self.coverages.get(group));
        let fetches = |each: &Coverage| each.has(hop.producer) && each.may_fetch(&tracer.set, &tracer.schema);
        coverages.is_some_and(|coverages| coverages.iter().any(fetches))
    }
}

/// Chooses, for each new owner, the metric set whose arrival on the last level shows soonest that the owner delivers.
fn choose_tracers<'c>(
    state: &ClusterState,
    group: &Name,
    takeover: &CompletedTakeover,
    copies: impl Iterator<Item = (&'c Arc<str>, &'c SetCopy)>,
) -> Vec<Tracer> {
    let Some(planner) = state.planners.get(group) else { return Vec::new() };
    let mut tracers: BTreeMap<&Name, Tracer> = BTreeMap::new();
    let sampled = copies.filter(|(_, copy)| copy.is_ready && copy.sampled_at.is_some());
    for (set, copy) in sampled.filter(|(_, copy)| takeover.ready_at.contains_key(&copy.producer)) {
        let Some(owner) = planner.owners().get(&copy.producer) else { continue };
        let interval = state.timing(group, set, copy).map(|timing| timing.interval);
        let interval = interval.unwrap_or_else(|| state.schedule.intervals(group).all_arrived_after());
        let transit_time = state.schedule.transit_time(group, copy.identity(set), Some(interval));
        if tracers.get(owner).is_none_or(|best| transit_time < best.transit_time) {
            let source = Connection::new(owner, &copy.producer);
            tracers
                .insert(owner, Tracer { source, set: set.to_string(), schema: copy.schema.to_string(), transit_time });
        }
    }
    tracers.into_values().collect()
}
