//! Reports the drain of an aggregator to operators: when it begins, when no producer is left, and when it ends.

use std::collections::BTreeMap;

use super::handover_events::Departures;
use super::state::GroupState;
use crate::controller::facts::drains::{Drain, DrainCause};
use crate::controller::group::plan::{PlanContext, PlanOutcome};
use crate::placement::{Candidate, Readiness};
use crate::report::ClusterEvent;
use crate::report::catalog::events::aggregator_drains::{
    AggregatorDrainEnded, AggregatorDrainStarted, DrainComplete, DrainEffect, Refill, StoreDrainEnded,
    StoreDrainStarted,
};
use crate::util::{Name, WallTime};

/// Remembers which drains have been reported, so that each change is reported once.
#[derive(Debug, Default)]
pub(super) struct DrainEvents {
    reported: BTreeMap<Name, ReportedDrain>,
}

#[derive(Debug)]
struct ReportedDrain {
    /// The cause when the drain began, so that its end is reported with the same code.
    cause: DrainCause,
    /// The producers that the aggregator has had during the drain; `None` while it has none left.
    leaving: Option<Departures>,
}

impl DrainEvents {
    /// Adds an event for each drain that has changed. An aggregator whose drain has ended is marked as due to get its
    /// producers back.
    pub(super) fn report(
        &mut self,
        state: &mut GroupState,
        context: PlanContext<'_>,
        candidates: &[Candidate],
        outcome: &mut PlanOutcome,
    ) {
        // The drain of an aggregator that is being removed never ends, and is not reported.
        let is_being_removed =
            |aggregator: &Name| context.drains.of(aggregator).is_some_and(|drain| drain.cause == DrainCause::Removal);
        self.reported.retain(|name, _| context.group.aggregators.contains(name) && !is_being_removed(name));
        for aggregator in context.group.aggregators.iter().filter(|aggregator| !is_being_removed(aggregator)) {
            let event = match context.drains.of(aggregator) {
                Some(drain) => {
                    self.on_drained(state, context, aggregator, drain, has_successor(candidates, aggregator))
                }
                None => self.on_not_drained(state, context, aggregator),
            };
            outcome.events.extend(event);
        }
    }

    /// Records the progress of a drain, and returns an event if the drain has just begun or completed.
    fn on_drained(
        &mut self,
        state: &GroupState,
        context: PlanContext<'_>,
        aggregator: &Name,
        drain: Drain,
        has_spare: bool,
    ) -> Option<ClusterEvent> {
        let remaining = state.remaining_on(aggregator);
        let is_new = !self.reported.contains_key(aggregator);
        let reported =
            self.reported.entry(aggregator.clone()).or_insert(ReportedDrain { cause: drain.cause, leaving: None });
        // If the aggregator has producers again, that was reported with the failure of the other aggregators.
        if remaining > 0 {
            let leaving = reported.leaving.get_or_insert_with(|| Departures::new(context.now.mono));
            leaving.origins.extend(state.owned_by(aggregator).map(|producer| (producer.clone(), aggregator.clone())));
        }
        if is_new {
            return Some(started_event(context, aggregator, drain, remaining, has_spare));
        }
        let left = reported.leaving.take_if(|_| remaining == 0)?;
        let (group, aggregator) = (context.name.clone(), aggregator.clone());
        Some(
            DrainComplete { group, aggregator, moves: left.moves(state), duration: context.now.mono - left.since }
                .into(),
        )
    }

    /// Returns the event for the end of an aggregator's drain, if it was drained until now.
    fn on_not_drained(
        &mut self,
        state: &mut GroupState,
        context: PlanContext<'_>,
        aggregator: &Name,
    ) -> Option<ClusterEvent> {
        let reported = self.reported.remove(aggregator)?;
        state.returned.insert(aggregator.clone());
        state.failed.allow_trial(aggregator, context.now.mono);
        let refill = if context.drains.is_paused(aggregator) {
            Refill::Paused
        } else if context.lacks_policies(aggregator) {
            Refill::LacksPolicies
        } else if context.views.is_up(aggregator) {
            Refill::Returning { paused_owners: context.paused_among(state.substitute_owners(aggregator)) }
        } else {
            Refill::Down
        };
        let group = context.name.clone();
        let aggregator = aggregator.clone();
        if reported.cause == DrainCause::StoreFailure {
            Some(StoreDrainEnded { group, aggregator, refill }.into())
        } else {
            Some(AggregatorDrainEnded { group, aggregator, refill }.into())
        }
    }
}

/// Returns whether another aggregator takes over from a drained one. If that cannot store, even a drained one does.
fn has_successor(candidates: &[Candidate], drained: &Name) -> bool {
    let cannot_store = candidates.iter().any(|each| each.name == *drained && each.readiness().cannot_store);
    let mut all = candidates.iter().map(Candidate::readiness);
    all.any(|other| Readiness { is_drained: other.is_drained && !cannot_store, ..other }.is_spare())
}

/// Returns the event for a drain that has just begun, or that began before this maestro instance started. The
/// aggregator has `remaining` producers.
fn started_event(
    context: PlanContext<'_>,
    aggregator: &Name,
    drain: Drain,
    remaining: usize,
    has_spare: bool,
) -> ClusterEvent {
    let effect = if !has_spare {
        DrainEffect::NoSuccessor(remaining)
    } else if remaining == 0 {
        DrainEffect::NoProducers
    } else if context.drains.is_paused(aggregator) {
        DrainEffect::Paused(remaining)
    } else if !context.paused_downstream(aggregator).is_empty() {
        DrainEffect::DownstreamPaused(remaining)
    } else {
        DrainEffect::HandingOver { count: remaining, has_subscriptions: !context.group.subscriptions.is_empty() }
    };
    let group = context.name.clone();
    let aggregator = aggregator.clone();
    if drain.cause == DrainCause::StoreFailure {
        return StoreDrainStarted { group, aggregator, effect }.into();
    }
    let is_configured = drain.cause != DrainCause::Command;
    let since_ms = drain.since.map(WallTime::as_millis);
    AggregatorDrainStarted { group, aggregator, is_configured, since_ms, effect }.into()
}
