//! Reports each failed aggregator to operators, together with what happens to its producers.

use super::eligibility::Failure;
use super::state::GroupState;
use crate::controller::group::plan::{PlanContext, PlanOutcome};
use crate::report::catalog::events::failover::{AggregatorFailed, LastAggregatorFailed};
use crate::report::{ClusterEvent, Moving};
use crate::util::Name;

/// Adds one event per failure to `outcome`. An aggregator that others take over from is removed from the aggregators
/// that are waiting to get their producers back.
pub(super) fn report(
    state: &mut GroupState,
    context: PlanContext<'_>,
    failures: &[Failure],
    failovers: &[Moving],
    outcome: &mut PlanOutcome,
) {
    for failure in failures {
        if context.up().next().is_none() {
            outcome.events.push(group_down_event(state, context, failure));
        } else {
            state.returned.remove(&failure.aggregator);
            outcome.events.push(failover_event(state, context, failure, failovers));
        }
    }
}

/// Returns the event for a failure that leaves no aggregator of the group up.
fn group_down_event(state: &GroupState, context: PlanContext<'_>, failure: &Failure) -> ClusterEvent {
    let source_of = |producer: &Name| context.daemon_of(producer).cloned();
    LastAggregatorFailed {
        group: context.name.clone(),
        aggregator: failure.aggregator.clone(),
        reason: failure.reason.clone(),
        producers: state.owners().keys().cloned().collect(),
        sources: state.owners().keys().filter_map(source_of).collect(),
        is_only_aggregator: context.group.aggregators.len() == 1,
        has_stores: !context.group.stores.is_empty(),
    }
    .into()
}

/// Returns the event that lists the new owners of a failed aggregator's producers.
fn failover_event(
    state: &GroupState,
    context: PlanContext<'_>,
    failure: &Failure,
    failovers: &[Moving],
) -> ClusterEvent {
    let Failure { aggregator, reason } = failure;
    let moves: Vec<Moving> = failovers.iter().filter(|moving| moving.from == *aggregator).cloned().collect();
    let stranded = state.owned_by(aggregator).count();
    let mut paused = context.paused_among(moves.iter().map(|moving| &moving.to));
    if stranded > 0 {
        paused = context.paused_among(context.up().map(|(name, _)| name));
    }
    AggregatorFailed {
        group: context.name.clone(),
        aggregator: aggregator.clone(),
        reason: reason.clone(),
        stranded,
        paused,
        is_drained: context.drains.is_drained(aggregator),
        moves,
    }
    .into()
}
