//! Finds the replaced aggregators upstream that keep delivering, and so double rows.
//!
//! A new maestro instance fails over an aggregator that it cannot reach, and cannot stop its producers. One collector
//! accepts only one copy of a set, but two collectors take one each.

use std::collections::HashSet;

use super::blocked_paths::paths;
use super::plan::PlanContext;
use super::state::GroupState;
use crate::controller::facts::view::CollectionState;
use crate::util::Name;

/// Returns whether a connection to a replaced aggregator must be closed, or opened again.
pub(super) fn need_plan(state: &GroupState, context: PlanContext<'_>) -> bool {
    let producers = context.replaced.iter().flat_map(|source| context.site.relations.collected_by(source));
    let own = producers.filter(|(group, _)| group == context.name);
    let mut owned = own.filter_map(|(_, producer)| state.owners().get_key_value(producer));
    owned.any(|(producer, owner)| {
        let is_stopped = context.views.is_up(owner) && context.views.running(owner, producer).is_none();
        if is_stopped { may_be_only_path(context, producer) } else { is_surplus(context, owner, producer) }
    })
}

/// Returns whether an aggregator that this instance has never reached may still deliver, while all its partners have failed.
pub(super) fn may_be_only_path(context: PlanContext<'_>, producer: &Name) -> bool {
    let is_unseen = |source: &&Name| {
        context.views.contact(source).is_hung()
            && context.views.observed(source).is_some_and(|observed| observed.producers.is_empty())
    };
    let upstream = context.daemon_of(producer).filter(is_unseen).and_then(|source| context.site.group_of(source));
    let has_failed = |member: &Name| {
        context.views.contact(member).is_down()
            || paths::has_lost_all(context, member)
            || paths::has_lost_collectors(context, member)
    };
    upstream.is_some_and(|group| group.aggregators.iter().all(has_failed))
}

/// Returns whether the partners of an unreachable aggregator offer this group all sets that `collector` gets from it,
/// and some of them to another member. A set that has no other path keeps the connection, whatever that doubles.
pub(super) fn is_surplus(context: PlanContext<'_>, collector: &Name, producer: &Name) -> bool {
    let source = context.daemon_of(producer).filter(|source| context.views.contact(source).is_hung());
    let Some(upstream) = source.and_then(|source| context.site.group_of(source)) else { return false };
    let mut remaining: HashSet<&str> = fresh_sets(context, collector, producer).collect();
    if remaining.is_empty() {
        return false;
    }
    let mut is_doubled = false;
    for link in context.group.producers.values().filter(|link| upstream.aggregators.contains(&link.daemon)) {
        let is_offered = |member: &&Name| {
            let state = context.views.running(member, &link.name).map(|view| view.state());
            matches!(state, Some(CollectionState::NotReady | CollectionState::Fresh))
        };
        let Some(member) = context.group.aggregators.iter().find(is_offered) else { continue };
        let sources = context.views.up(&link.daemon).into_iter().flat_map(|view| view.producers.keys());
        for set in sources.flat_map(|source| fresh_sets(context, &link.daemon, source)) {
            is_doubled |= remaining.remove(set) && member != collector;
        }
    }
    is_doubled && remaining.is_empty()
}

/// Returns the ready sets of a producer, if an aggregator is getting its samples.
fn fresh_sets<'a>(
    context: PlanContext<'a>,
    aggregator: &Name,
    producer: &Name,
) -> impl Iterator<Item = &'a str> + use<'a> {
    let view = context.views.running(aggregator, producer);
    let is_fresh = view.is_some_and(|view| view.state() == CollectionState::Fresh && view.flow.age.is_some());
    let found = context.views.observed(aggregator).and_then(|observed| observed.producers.get(producer));
    found.filter(|_| is_fresh).into_iter().flat_map(|found| found.ready_sets())
}
