//! Computes the cluster in effect: the configured cluster, plus the removed aggregators that are still handing over.
//!
//! An aggregator that is removed from the YAML file while it is up stays in its group until the others have taken over
//! its producers. The downstream levels keep collecting from it until then, so no sample is lost. Routing then adds
//! the shares of split producers and the advertised producers. The rest of the controller sees only the result.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::config::model::{Advertiser, AggregatorGroup, Cluster, SamplerGroup, Updater};
use crate::controller::state::ClusterState;
use crate::desired::IndexedCluster;
use crate::util::Name;
use crate::util::regex::{Pattern, escape};

#[derive(Debug, PartialEq)]
pub(crate) struct EffectiveCluster {
    pub(crate) cluster: Arc<Cluster>,
    /// The aggregators in `cluster` that the configuration no longer has.
    pub(crate) removed: BTreeSet<Name>,
}

/// Returns the new cluster in effect: `configured`, plus the removed aggregators of `previous` that still have
/// producers to hand over.
pub(crate) fn effective_cluster(
    configured: &Arc<Cluster>,
    previous: &IndexedCluster,
    has_work: impl Fn(&Name) -> bool,
) -> EffectiveCluster {
    let is_configured = |daemon: &Name| configured.groups.values().any(|group| group.aggregators.contains(daemon));
    let mut groups_of_removed: BTreeMap<&Name, &Name> = BTreeMap::new();
    for group in previous.cluster.groups.values() {
        for aggregator in group.aggregators.iter().filter(|name| !is_configured(name) && has_work(name)) {
            if let Some(successor) = successor(configured, &group.aggregators) {
                groups_of_removed.insert(aggregator, successor);
            }
        }
    }
    let mut cluster = Arc::clone(configured);
    for (aggregator, group) in &groups_of_removed {
        let cluster = Arc::make_mut(&mut cluster);
        if let Some(daemon) = previous.cluster.daemons.get(*aggregator) {
            cluster.daemons.entry((*aggregator).clone()).or_insert_with(|| daemon.clone());
        }
        if let Some(group) = cluster.groups.get_mut(*group) {
            group.aggregators.push((*aggregator).clone());
            group.aggregators.sort();
        }
        if configured.samplers.values().all(|entry| !entry.daemons.contains(aggregator)) {
            keep_advertisers(cluster, &previous.cluster, aggregator);
        }
        for (downstream, producer) in previous.relations.collected_by(aggregator) {
            if let Some(downstream) = previous.cluster.groups.get(downstream)
                && let Some(name) = successor(configured, &downstream.aggregators)
                && let Some(group) = cluster.groups.get_mut(name)
            {
                keep_producer(group, downstream, producer);
            }
        }
    }
    EffectiveCluster { cluster, removed: groups_of_removed.into_keys().cloned().collect() }
}

/// Keeps a removed aggregator advertising itself to the downstream groups.
fn keep_advertisers(cluster: &mut Cluster, previous: &Cluster, aggregator: &Name) {
    let daemons = vec![aggregator.clone()];
    let own = previous
        .samplers
        .values()
        .flat_map(|entry| &entry.advertisers)
        .filter(|each| each.daemons.contains(aggregator));
    let advertisers: Vec<Advertiser> =
        own.map(|each| Advertiser { daemons: daemons.clone(), ..each.clone() }).collect();
    if !advertisers.is_empty() {
        cluster.samplers.insert(aggregator.clone(), SamplerGroup { daemons, plugins: Vec::new(), advertisers });
    }
}

/// Copies a removed producer from the previous version of a group, and keeps it in the updaters that fetched from it.
fn keep_producer(group: &mut AggregatorGroup, previous: &AggregatorGroup, producer: &Name) {
    let Some(definition) = previous.producers.get(producer) else { return };
    group.producers.entry(producer.clone()).or_insert_with(|| definition.clone());
    let matches = |updater: &Updater| Pattern::any_of(&updater.producers).is_some_and(|any| any.is_match(producer));
    for updater in group.updaters.iter_mut().filter(|updater| !matches(updater)) {
        if previous.updaters.iter().any(|before| before.name == updater.name && matches(before)) {
            updater.producers.push(format!("^{}$", escape(producer)));
        }
    }
}

/// Returns whether a removed aggregator has handed everything over, so that the cluster in effect must be rebuilt.
pub(crate) fn has_finished_removal(state: &ClusterState) -> bool {
    state.drains.removed().any(|aggregator| !state.has_work(aggregator))
}

/// Maps each group of a cluster to its predecessor: the previous group of the same name, or one that has been renamed.
/// `previous` lists the previous groups with their aggregators.
pub(crate) fn match_renamed_groups<'a>(
    cluster: &'a Cluster,
    previous: impl Iterator<Item = (&'a Name, &'a [Name])>,
) -> BTreeMap<&'a Name, &'a Name> {
    let (kept, missing): (Vec<_>, Vec<_>) = previous.partition(|(name, _)| cluster.groups.contains_key(*name));
    let renamed = missing.into_iter().filter_map(|(name, aggregators)| Some((successor(cluster, aggregators)?, name)));
    renamed.chain(kept.into_iter().map(|(name, _)| (name, name))).collect()
}

/// Returns the group that has most of the aggregators of a previous group. A group is named after its hostlist, so its
/// name changes when an aggregator is added or removed.
pub(crate) fn successor<'c>(cluster: &'c Cluster, previous_members: &[Name]) -> Option<&'c Name> {
    let overlap = |group: &AggregatorGroup| {
        group.aggregators.iter().filter(|name| previous_members.binary_search(name).is_ok()).count()
    };
    let groups = cluster.groups.iter().map(|(name, group)| (overlap(group), name));
    groups.filter(|(overlap, _)| *overlap > 0).max_by_key(|(overlap, _)| *overlap).map(|(_, name)| name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::fakes::{name, two_level_cluster};

    #[test]
    fn removed_aggregator_and_its_downstream_producer_stay_while_it_has_work() {
        let previous = IndexedCluster::of(two_level_cluster("a-[1-3]", "1s"));
        let configured = two_level_cluster("a-[1-2]", "1s");
        let busy = effective_cluster(&configured, &previous, |name| *name == "a-3");
        assert_eq!(busy.removed, [name("a-3")].into());
        assert_eq!(busy.cluster.groups[&name("a-[1-2]")].aggregators, ["a-1", "a-2", "a-3"].map(name));
        assert!(busy.cluster.groups[&name("top")].producers.contains_key(&name("a-3-ep")));
        assert!(busy.cluster.daemons.contains_key(&name("a-3")));

        let idle = effective_cluster(&configured, &IndexedCluster::of(busy.cluster), |_| false);
        assert_eq!(idle, EffectiveCluster { cluster: configured, removed: BTreeSet::new() });
    }

    #[test]
    fn completely_removed_group_hands_nothing_over() {
        let previous = two_level_cluster("a-[1-3]", "1s");
        let mut configured = Cluster::clone(&previous);
        configured.groups.remove(&name("a-[1-3]"));
        let configured = Arc::new(configured);
        let effective = effective_cluster(&configured, &IndexedCluster::of(previous), |_| true);
        assert_eq!(effective, EffectiveCluster { cluster: configured, removed: BTreeSet::new() });
    }
}
