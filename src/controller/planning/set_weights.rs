//! Rules for balancing by the weight of metric sets (`--rebalance sets`).

use std::collections::BTreeSet;

use crate::controller::cluster::views::DaemonViews;
use crate::controller::facts::settings::Rebalance;
use crate::controller::state::ClusterState;
use crate::util::Name;

/// Returns whether a group is balanced by metric sets. That is possible only if all its producers are samplers.
pub(crate) fn is_balanced_by_sets(state: &ClusterState, group: &Name) -> bool {
    state.settings.rebalance == Rebalance::Sets && state.site.has_only_samplers(group)
}

/// Returns whether the weights of a daemon's sets are needed: it is a sampler from which an aggregator collects.
pub(crate) fn is_weighed(state: &ClusterState, daemon: &Name) -> bool {
    state.settings.rebalance == Rebalance::Sets
        && state.site.relations.groups_above(daemon).next().is_some()
        && !state.is_aggregator(daemon)
}

/// Returns the samplers whose number of sets differs from what an aggregator sees, and which must be queried again.
///
/// Sets appear and disappear while a sampler runs, and its command counter does not show that.
pub(crate) fn outdated_samplers(state: &ClusterState, aggregator: &Name) -> BTreeSet<Name> {
    let mut samplers = BTreeSet::new();
    if let Some(group) = state.site.group_of(aggregator)
        && state.site.relations.group_of(aggregator).is_some_and(|name| is_balanced_by_sets(state, name))
        && let Some(view) = state.daemons.of(aggregator)
    {
        for (name, seen) in view.producers.iter().filter(|(_, producer)| producer.state().has_sets()) {
            if let Some(producer) = group.producers.get(name)
                && let Some(sampler) = state.daemons.of(&producer.daemon)
                && sampler.source.sets.as_ref().is_some_and(|sets| sets.load.sets != seen.offered)
                && !state.site.has_job_sets(&producer.daemon)
            {
                samplers.insert(producer.daemon.clone());
            }
        }
    }
    samplers
}
