//! Builds the status of a group for operators: its aggregators, its handovers, and the age of its samples.

use std::collections::BTreeMap;
use std::time::Duration;

use super::diagnosis::Diagnosis;
use super::state::{Cause, Moves};
use super::{GroupPlanner, balancer, blockers, overdue_stops, uncollected};
use crate::config::model::Exemption;
use crate::controller::facts::contact::{Health, Suspect};
use crate::controller::facts::drains::{DrainCause, StoreFailure};
use crate::controller::facts::subscriptions;
use crate::controller::facts::view::{CollectionState, DaemonView};
use crate::controller::group::plan::PlanContext;
use crate::ldmsd::PluginProperty;
use crate::placement::Candidate;
use crate::report::MemoryUse;
use crate::report::Moving;
use crate::report::catalog::collection::CollectionObstacle;
use crate::report::severity::GRACE_PERIOD;
use crate::report::status::{
    AgeBucket, Aggregator, DaemonState, Drained, Group, Newest, Sick, Uncollected, UncollectedReason,
};
use crate::util::time::{micros, millis};
use crate::util::{Name, NameSet, Now};

impl GroupPlanner {
    /// Returns the status of the group. `planners` holds the planners of all groups.
    pub(crate) fn status(&self, context: PlanContext<'_>, planners: &BTreeMap<Name, GroupPlanner>) -> Group {
        let mut summary = uncollected::summarize(context, &Diagnosis::new(self, context, planners));
        self.explain_pause(context, &mut summary.uncollected);
        self.explain_wait(context, &mut summary.uncollected);
        let libraries = || context.group.stores.values().map(|policy| context.site.cluster.store_library_of(policy));
        let aggregators = context.group.aggregators.iter();
        let candidates = self.eligibility.candidates(&self.state, context, self.placed_at);
        let names = |predicate: fn(&Candidate) -> bool| {
            candidates.iter().filter(|each| predicate(each)).map(|each| each.name.clone()).collect()
        };
        Group {
            name: context.name.clone(),
            level: context.site.relations.level_of(context.name),
            is_placed: self.is_placed(),
            producers: summary.producer_count,
            aggregators: aggregators.map(|name| self.aggregator_status(context, name)).collect(),
            uncollected: summary.uncollected,
            moving: self.moves_in_progress(context),
            pinned: self.state.failed.waiting(context),
            unreached: self.blockages.unreached(context.now.mono).cloned().collect(),
            under_test: self.blockages.under_test().cloned().collect(),
            disconnected: names(|each| each.is_disconnected),
            lacking_policies: names(|each| each.lacks_policies),
            awaited_pauses: self.state.holds.awaited_pauses().clone(),
            blocked_by: blockers::of(&self.state, context),
            collected_twice: self.collected_twice(context),
            unstopped: overdue_stops::unstopped(&self.state, context),
            slow_stores: self.slow_stores(context),
            sick: Sick::default(),
            ages: self.producers_by_age(context),
            stores: context.group.stores.keys().cloned().collect(),
            stores_unseen: !context.group.stores.is_empty(),
            sends_rows: libraries().any(|library| library.has(PluginProperty::SendsRows)),
            advertised: balancer::advertisers(context),
        }
    }

    /// Names the cause if producers have no aggregator because all aggregators that are up are paused.
    fn explain_pause(&self, context: PlanContext<'_>, uncollected: &mut [Uncollected]) {
        let candidates = self.eligibility.candidates(&self.state, context, self.placed_at);
        if !self.is_placed() || candidates.iter().any(|candidate| candidate.readiness().is_available()) {
            return;
        }
        let paused = context.paused_among(context.up().map(|(name, _)| name));
        let obstacle = CollectionObstacle::OnlyPausedAggregators { paused: paused.clone() };
        let views = context.group.aggregators.iter().filter_map(|name| context.views.of(name));
        let last_failure = views.filter(|view| view.contact.is_down()).filter_map(|view| view.since).max();
        let last_failure_ms = last_failure.map_or(0, |since| context.now.wall_at(since).as_millis());
        for entry in
            uncollected.iter_mut().filter(|entry| entry.why == UncollectedReason::NotPlanned && !paused.is_empty())
        {
            entry.set_cause(&obstacle);
            entry.since_ms = entry.since_ms.max(last_failure_ms);
        }
    }

    /// Marks the producers as unknown, rather than lost, if the first plan has long been waiting for an aggregator.
    fn explain_wait(&self, context: PlanContext<'_>, uncollected: &mut [Uncollected]) {
        let is_unknown =
            |name: &Name| context.views.contact(name).health() == Health::Unknown && !context.drains.is_paused(name);
        let is_late = !self.is_placed() && context.now.mono >= self.known_since + GRACE_PERIOD;
        if !is_late || !context.group.aggregators.iter().any(is_unknown) {
            return;
        }
        for entry in uncollected.iter_mut().filter(|entry| entry.why == UncollectedReason::NotPlanned) {
            entry.why = UncollectedReason::Unknown;
            entry.set_cause(&CollectionObstacle::NotAssigned);
        }
    }

    fn aggregator_status(&self, context: PlanContext<'_>, name: &Name) -> Aggregator {
        let view = context.views.of(name);
        // The view of an unresponsive aggregator says that it is up until other aggregators take over from it.
        let (state, since_ms) = match context.views.contact(name).silence().and_then(Suspect::reported_outage) {
            Some((reason, since)) => (DaemonState::Down { reason }, Some(context.now.wall_at(since).as_millis())),
            None => (self.daemon_state(context, name), view.and_then(|view| health_since_ms(view, context.now))),
        };
        let load = balancer::load_of(context, self.state.owned_by(name));
        let to_status = |(age, producer): (Duration, &Name)| Newest { producer: producer.clone(), age_ms: millis(age) };
        let containers = context.views.up(name).into_iter().flat_map(|view| &view.containers);
        Aggregator {
            name: name.clone(),
            state,
            since_ms,
            drained: self.drain_status(context, name),
            weight_percent: context.site.cluster.workload_of(name).weight.percent(),
            sets: view.map_or(0, |view| count_sets(context, view)),
            set_memory: context.views.up(name).and_then(|view| view.set_memory).map(MemoryUse::from),
            load_bytes_per_s: load.filter(|_| context.views.is_up(name)).map(|load| load.weight.bytes_per_s()),
            producers: self.state.owned_by(name).cloned().collect(),
            newest: view.and_then(|view| sample_ages(view).min()).map(to_status),
            stalest: view.and_then(|view| sample_ages(view).max()).map(to_status),
            subscriptions: subscriptions::status(
                &context.group.subscriptions,
                context.views.up(name).filter(|view| !view.is_silent()),
            ),
            containers: containers.filter(|container| !container.nodes.is_empty()).cloned().collect(),
        }
    }

    fn daemon_state(&self, context: PlanContext<'_>, aggregator: &Name) -> DaemonState {
        let remaining_delay = self.eligibility.remaining_delay(aggregator, context.now.mono);
        match context
            .views
            .of(aggregator)
            .map(|view| (view.contact.health(), view.latest_error.as_ref().or(view.source.down.as_ref())))
        {
            Some((Health::Up, _)) if !remaining_delay.is_zero() && !context.drains.is_paused(aggregator) => {
                DaemonState::Returning { in_s: micros(remaining_delay).div_ceil(1_000_000) }
            }
            Some((Health::Up, _)) => DaemonState::Up,
            Some((Health::Down, Some(reason))) => DaemonState::Down { reason: reason.into() },
            _ => DaemonState::Unknown,
        }
    }

    /// Returns the status of an aggregator's drain; `None` if it is not drained.
    fn drain_status(&self, context: PlanContext<'_>, aggregator: &Name) -> Option<Drained> {
        let drain = context.drains.of(aggregator)?;
        let terms = match context.drains.commanded_drain(aggregator) {
            Some(terms) if drain.cause == DrainCause::Command => terms.clone(),
            _ => Exemption { since_ms: drain.since.map(|since| since.as_millis()), ..Exemption::default() },
        };
        let failure = context.drains.store_failure(aggregator).filter(|_| drain.cause == DrainCause::StoreFailure);
        Some(Drained {
            terms,
            is_configured: matches!(drain.cause, DrainCause::Configuration | DrainCause::Removal),
            is_unable: drain.cause == DrainCause::StoreFailure,
            is_too_slow: failure == Some(StoreFailure::TooSlow),
            wrote_nothing: failure == Some(StoreFailure::WritesNothing),
            left: self.state.remaining_on(aggregator),
            waits_for: self.state.holds.on(aggregator),
        })
    }

    /// Groups the producers by the age of their newest sample, in whole seconds. For a healthy producer, that is the
    /// age at the last poll.
    fn producers_by_age(&self, context: PlanContext<'_>) -> Vec<AgeBucket> {
        let mut by_age: BTreeMap<u64, NameSet> = BTreeMap::new();
        for (producer, owner) in self.state.owners() {
            let Some(view) = context.views.of(owner).and_then(|daemon| daemon.producers.get(producer)) else {
                continue;
            };
            let Some(age) = view.flow.age else { continue };
            let stalled_for = context.now.mono - view.flow.since;
            let age = if view.state() == CollectionState::Fresh { age } else { age.max(stalled_for) };
            by_age.entry(age.as_secs()).or_default().insert(producer.clone());
        }
        by_age.into_iter().map(|(age_s, producers)| AgeBucket { age_s, producers }).collect()
    }

    /// Returns the producers that both their owner and a paused previous owner are collecting.
    fn collected_twice(&self, context: PlanContext<'_>) -> NameSet {
        let collects = |aggregator: &Name, producer: &Name| {
            context.views.running(aggregator, producer).is_some_and(|view| view.state() == CollectionState::Fresh)
        };
        let handovers = self.state.handovers().keys();
        let on_paused =
            handovers.filter(|key| context.drains.is_paused(&key.from) && collects(&key.from, &key.producer));
        let successors = on_paused.flat_map(|key| self.state.successors(context.group, &key.producer));
        successors.filter(|(producer, owner)| collects(owner, producer)).map(|(producer, _)| producer.clone()).collect()
    }

    fn slow_stores(&self, context: PlanContext<'_>) -> NameSet {
        let interval = context.intervals().first_loss_after().max(context.settings.agents.probe_deadline);
        let storing = context.up().filter(|_| !context.group.stores.is_empty());
        let slow = storing.filter(|(_, view)| {
            view.responsiveness.keeps_overrunning(interval, view.contact.silence(), context.now.mono)
        });
        slow.map(|(name, _)| name).filter(|name| self.state.owned_by(name).next().is_some()).cloned().collect()
    }

    fn moves_in_progress(&self, context: PlanContext<'_>) -> Vec<Moving> {
        let mut moves = Moves::default();
        for (key, _) in self.state.handovers().iter().filter(|(_, handover)| handover.cause != Cause::Scout) {
            for (successor, owner) in self.state.successors(context.group, &key.producer) {
                moves.add(&key.from, owner, successor);
            }
        }
        moves.into_grouped().collect()
    }
}

/// Returns when a daemon went down or came back up; `None` if that is unknown.
fn health_since_ms(view: &DaemonView, now: Now) -> Option<u64> {
    match view.outage {
        Some(outage) if view.contact.is_down() => (!outage.is_older).then_some(outage.since_ms),
        _ => view.since.map(|since| now.wall_at(since).as_millis()),
    }
}

/// Counts the metric sets that an aggregator collects.
fn count_sets(context: PlanContext<'_>, aggregator: &DaemonView) -> usize {
    let with_sets = aggregator.producers.iter().filter(|(_, view)| view.state().has_sets());
    if context.group.updaters.iter().any(|updater| !updater.sets.is_empty()) {
        return with_sets.map(|(_, view)| view.ready).sum();
    }
    // A share (one part of a split sampler) offers all sets of the sampler, but only its own are collected.
    with_sets.map(|(producer, view)| context.share(producer).map_or(view.offered, |share| share.sets.len())).sum()
}

/// Returns the age of the newest sample of each ready producer, with the producer's name.
fn sample_ages(aggregator: &DaemonView) -> impl Iterator<Item = (Duration, &Name)> {
    let ready = aggregator.producers.iter().filter(|(_, view)| view.state().is_ready());
    ready.filter_map(|(producer, view)| Some((view.flow.age?, producer)))
}
