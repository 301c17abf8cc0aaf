//! Recognizes the producers of which a healthy aggregator looks no metric set up.

use std::collections::HashSet;

use crate::config::model::Coverage;
use crate::controller::group::plan::PlanContext;
use crate::util::Name;

/// An updater that only the daemon can evaluate may select nothing. `NOT_VERIFIED` reports it.
pub(super) fn is_certainly_matched(
    context: PlanContext<'_>,
    updaters: &[Option<Coverage>],
    aggregator: &Name,
    producer: &Name,
) -> bool {
    updaters.split(Option::is_none).any(|known| context.is_matched_by_updater(known, aggregator, producer))
}

/// Returns whether an aggregator has all sets that its `updaters` want of a producer, through collected producers of
/// other groups. The same name from two samplers is a conflict, and from two members of one group a stale copy.
pub(super) fn arrives_by_other_path(
    context: PlanContext<'_>,
    is_collected: impl Fn(&Name) -> bool,
    updaters: &[Option<Coverage>],
    aggregator: &Name,
    producer: &Name,
) -> bool {
    // A first level has only samplers, and too many to compare each with all others.
    let observed = context.views.observed(aggregator).filter(|_| context.site.relations.level_of(context.name) > 1);
    let Some(observed) = observed else { return false };
    let group_behind = |producer: &Name| context.site.relations.group_of(context.daemon_of(producer)?);
    let others = observed
        .producers
        .values()
        .filter(|other| is_collected(&other.name) && group_behind(&other.name) != group_behind(producer));
    let ready: HashSet<&str> = others.flat_map(|other| other.ready_sets()).collect();
    observed.producers.get(producer).is_some_and(|own| {
        let mut wanted = own
            .sets
            .iter()
            .filter(|set| updaters.iter().flatten().any(|updater| updater.has(producer) && updater.fetches(set)));
        wanted.all(|set| ready.contains(set.instance.as_str()))
    })
}
