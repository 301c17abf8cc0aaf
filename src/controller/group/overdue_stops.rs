//! Finds the storing aggregators that keep missing the moment for a stop, and so store rows a second time.
//!
//! A slow store always has a request outstanding, so no stop reaches it between two ticks.

use super::plan::PlanContext;
use super::state::{GroupState, HandoverKey, Overlap};
use crate::controller::facts::contact::Contact;
use crate::ldmsd::timing::SETTLING_TIME;
use crate::util::{Name, NameSet};

/// After this many missed moments, a stop is overdue. A single hang misses one, so a daemon that wakes keeps its rest.
const MAX_MISSES: u32 = 3;

pub(super) fn track(state: &mut GroupState, context: PlanContext<'_>) {
    for name in &context.group.aggregators {
        let Some(view) = context.views.of(name).filter(|view| !view.contact.is_hung()) else { continue };
        if !context.group.stores.is_empty() && state.handovers().keys().any(|key| key.from == *name) {
            let overlap = Overlap { since: context.now.mono, earlier_delays: view.responsiveness.delays };
            state.overlaps.entry(name.clone()).or_insert(overlap);
        } else {
            state.overlaps.remove(name);
        }
    }
}

/// Returns whether the stop that ends a handover goes out regardless of the ticks. Each interval has one moment, so
/// several delays within a long tick are only one miss.
pub(super) fn is_overdue(state: &GroupState, context: PlanContext<'_>, key: &HandoverKey) -> bool {
    let Some((overlap, view)) = state.overlaps.get(&key.from).zip(context.views.of(&key.from)) else { return false };
    let patience = MAX_MISSES * context.schedule.handover_interval(context.name).max(SETTLING_TIME);
    let has_long_been_ready = |(producer, owner): (&Name, &Name)| {
        let ready = context.views.running(owner, producer).filter(|view| view.ready > 0);
        *owner == key.from
            || ready.is_some_and(|view| context.now.mono >= view.ready_since.max(overlap.since) + patience)
    };
    view.responsiveness.delays >= overlap.earlier_delays + u64::from(MAX_MISSES)
        && state.successors(context.group, &key.producer).into_iter().all(has_long_been_ready)
}

/// Returns the aggregators that may still store what others have taken over, and that maestro has failed to stop.
pub(super) fn unstopped(state: &GroupState, context: PlanContext<'_>) -> NameSet {
    let is_taken_over = |from: &Name, producer: &Name| {
        let mut successors = state.successors(context.group, producer).into_iter();
        successors.any(|(producer, owner)| {
            owner != from && context.views.running(owner, producer).is_some_and(|view| view.ready > 0)
        })
    };
    let is_unstopped = |name: &&Name| {
        let Some(view) = context.views.of(name) else { return false };
        let last_report = context.views.observed(name).filter(|found| !found.producers.is_empty());
        match (&view.contact, last_report) {
            (Contact::Hung(Some(_)), Some(found)) => found
                .producers
                .values()
                .any(|producer| producer.ready_sets().next().is_some() && is_taken_over(name, &producer.name)),
            // This maestro instance has never had a response.
            (Contact::Hung(_), None) => {
                view.latest_error.as_ref().is_some_and(|error| error.cause().is_unanswered())
                    && state.substitute_owners(name).next().is_some()
            }
            (contact, _) => state.handovers().iter().filter(|(key, _)| key.from == **name).any(|(key, handover)| {
                let has_missed = state
                    .overlaps
                    .get(*name)
                    .is_some_and(|overlap| view.responsiveness.delays > overlap.earlier_delays);
                let is_slow = !handover.is_planned() && (has_missed || contact.has_timed_out());
                is_overdue(state, context, key) || (is_slow && is_taken_over(name, &key.producer))
            }),
        }
    };
    let storing = context.group.aggregators.iter().filter(|_| !context.group.stores.is_empty());
    storing.filter(is_unstopped).cloned().collect()
}
