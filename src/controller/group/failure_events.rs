//! Reports each failed aggregator to operators, together with what happens to its producers.

use super::eligibility::Failure;
use super::format_loads;
use super::state::GroupState;
use crate::controller::plan::{PlanContext, PlanOutcome};
use crate::facts::{ClusterEvent, Measured, Moving, Tone};
use crate::notation::words::many;

/// Adds one event per failure to `outcome`. An aggregator that others take over from no longer counts as returned.
pub(super) fn report(
    state: &mut GroupState,
    context: PlanContext<'_>,
    failures: &[Failure],
    failovers: &[Moving],
    outcome: &mut PlanOutcome,
) {
    for failure in failures {
        if context.up().next().is_none() {
            outcome.facts.push(group_down_event(state, context, failure));
        } else {
            state.returned.remove(&failure.aggregator);
            outcome.facts.push(failover_event(context, failure, failovers));
        }
    }
}

/// Returns the event for a failure that leaves no aggregator of the group up.
fn group_down_event(state: &GroupState, context: PlanContext<'_>, failure: &Failure) -> ClusterEvent {
    let Failure { aggregator, reason } = failure;
    let count = many(state.owners.len(), "producer");
    let message = format!("aggregator {aggregator} {reason}; no other of {} is left", context.name);
    let fact = ClusterEvent::warning(message).advice(format!("nobody collects its {count}")).of([aggregator]);
    ClusterEvent { uncollected: state.owners.keys().cloned().collect(), ..fact }
}

/// Returns the event that lists the new owners of a failed aggregator's producers.
fn failover_event(context: PlanContext<'_>, failure: &Failure, failovers: &[Moving]) -> ClusterEvent {
    let Failure { aggregator, reason } = failure;
    let moves: Vec<Moving> = failovers.iter().filter(|moving| moving.from == *aggregator).cloned().collect();
    let message = if moves.is_empty() {
        format!("aggregator {aggregator} {reason}; no producer has to move")
    } else {
        let count = many(moves.iter().map(|moving| moving.producers.len()).sum::<usize>(), "producer");
        let loads = format_loads(moves.iter().map(|moving| (&moving.to, moving.producers.len())));
        format!("aggregator {aggregator} {reason}; others take its {count}: {loads}")
    };
    // A drained aggregator is expected to be shut down.
    let tone = if context.drains.is_drained(aggregator) { Tone::Well } else { Tone::Warning };
    let fact = ClusterEvent { is_warning: tone == Tone::Warning, ..ClusterEvent::info(message) }
        .of([aggregator])
        .measured(Measured::Moves("loss"));
    ClusterEvent { moves, ..fact }
}
