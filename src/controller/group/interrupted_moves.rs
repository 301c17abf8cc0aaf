//! Finds the new owners to which the next level must reconnect, because a producer lost its sets during their handover.
//!
//! LDMS 4.5 then keeps the entries of those sets, and may never store the sets when they return. Nothing shows that
//! ([`crate::ldmsd::operations::moving`]). The names of an ended job's sets do not return, so only a restart counts.

use super::lookup_races::contested_links;
use super::state::{GroupState, Handover, HandoverKey};
use crate::controller::group::plan::{PlanContext, PlanOutcome};
use crate::util::Name;

/// Must precede the steps of the handovers, because an interruption ends a handover.
pub(super) fn track(state: &mut GroupState, context: PlanContext<'_>) {
    let mut affected = Vec::new();
    for (key, _) in state.handovers().iter().filter(|(key, handover)| has_lost_sets(context, key, handover)) {
        for (successor, owner) in state.successors(context.group, &key.producer) {
            // The new owner can have had the sets between two of its reports.
            if context.views.running(owner, successor).is_some() {
                let links = contested_links(context, owner, [&key.from].into_iter());
                let keeps_entries = |name: &Name| {
                    context.views.observed(name).is_some_and(|found| found.build.line.keeps_contested_entries())
                };
                affected.extend(
                    links.iter().filter(|link| keeps_entries(link.aggregator)).map(|link| link.upstream.clone()),
                );
            }
        }
    }
    state.to_renew.extend(affected);
}

/// Requests the reconnections once no set is offered twice any more.
pub(super) fn release(state: &mut GroupState, outcome: &mut PlanOutcome) {
    if state.handovers().values().all(Handover::is_stopping) {
        outcome.to_renew.append(&mut state.to_renew);
    }
}

fn has_lost_sets(context: PlanContext<'_>, key: &HandoverKey, handover: &Handover) -> bool {
    let previous = context.views.running(&key.from, &key.producer).filter(|view| !view.is_connected);
    // The daemon can go down and come up again between two plans.
    let source = context.source(&key.producer);
    let lost_at = previous.and_then(|view| view.connection_since).max(source.and_then(|source| source.since));
    handover.is_planned() && lost_at > Some(handover.since)
}
