//! Decides which daemons this maestro instance connects to, and which parts of each daemon its agent observes.

use std::collections::BTreeMap;

use crate::agent::{Sections, Target};
use crate::config::model::AggregatorGroup;
use crate::controller::checkpoint::Checkpoint;
use crate::controller::state::ClusterState;
use crate::util::{Name, Shared};

/// The daemon options that take effect only at startup, and that a running daemon reports.
const STARTUP_OPTIONS: [&str; 4] = ["memory", "set_memory", "storage_threads", "worker_threads"];

/// Returns whether a daemon belongs to this maestro instance. A removed aggregator does until it has handed over its
/// producers.
pub(super) fn is_in_shard(state: &ClusterState, daemon: &Name) -> bool {
    state.shard.has(daemon) || state.drains.removed().any(|removed| removed == daemon)
}

/// Returns whether this maestro instance plans a group, which it does if it configures one of the group's aggregators.
pub(super) fn is_planned_here(state: &ClusterState, group: &AggregatorGroup) -> bool {
    group.aggregators.iter().any(|aggregator| state.shard.has(aggregator) && state.site.cluster.is_managed(aggregator))
}

/// Returns the address and the observed sections of every daemon that this maestro instance has to connect to.
pub(super) fn all(state: &ClusterState, checkpoint: &Checkpoint) -> BTreeMap<Name, Shared<Target>> {
    let names = state.site.cluster.daemons.keys().filter(|name| is_in_shard(state, name));
    names.filter_map(|name| Some((name.clone(), target_of(state, checkpoint, name)?.into()))).collect()
}

/// Puts aggregators first. A group's first plan waits for all of them, so that they keep what they collect.
pub(super) fn in_connection_order(
    targets: BTreeMap<Name, Shared<Target>>,
) -> impl Iterator<Item = (Name, Shared<Target>)> {
    let (aggregators, others): (Vec<_>, Vec<_>) =
        targets.into_iter().partition(|(_, target)| target.sections.aggregates);
    aggregators.into_iter().chain(others)
}

/// Returns `None` for a daemon without a control endpoint.
fn target_of(state: &ClusterState, checkpoint: &Checkpoint, name: &Name) -> Option<Target> {
    let site = &state.site;
    let daemon = site.cluster.daemons.get(name)?;
    let endpoint = daemon.control_endpoint()?;
    let group = site.group_of(name);
    // A section stays observed until the objects that the configuration no longer has are deleted.
    let to_prune = match state.daemons.get(name) {
        Some(reconciler) => reconciler.to_prune().clone(),
        None => checkpoint.leftovers(site, name),
    };
    let sections = Sections {
        aggregates: group.is_some() || !to_prune.producers.is_empty() || !to_prune.policies.is_empty(),
        samples: !to_prune.plugins.is_empty()
            // A sampler may get its plugins from its own files.
            || group.is_none()
            || !site.relations.sampler_groups_of(name).is_empty()
            || group.is_some_and(|group| !group.plugins.is_empty()),
        advertises: site.advertisers.contains_key(name) || !to_prune.advertisers.is_empty(),
        listens: group.is_some_and(|group| !group.listeners.is_empty()) || !to_prune.listeners.is_empty(),
        starts_with: STARTUP_OPTIONS.iter().any(|option| daemon.options.contains_key(*option)),
        is_sole: site.is_sole_aggregator(name),
    };
    Some(Target {
        daemon: name.clone(),
        host: daemon.host_of(endpoint).to_owned(),
        port: endpoint.port,
        auth: endpoint.auth.in_effect().clone(),
        sections,
    })
}
