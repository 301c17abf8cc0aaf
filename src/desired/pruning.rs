//! Finds the objects that were removed from a daemon's configuration and must be pruned from the daemon.
//!
//! A daemon does not report who created its producers, policies and plugins. maestro therefore prunes only objects that
//! it saw removed from the configuration, or that the checkpoint lists. (Updaters are recognized by their names.)

use std::collections::{BTreeMap, BTreeSet};

use super::indexed_cluster::IndexedCluster;
use super::inventory::{Inventory, ManagedPlugin};
use crate::util::Name;

impl Inventory {
    /// Returns the objects that a configuration specifies for a daemon, apart from producers.
    pub fn wanted(site: &IndexedCluster, daemon: &Name) -> Inventory {
        let cluster = &site.cluster;
        let relations = &site.relations;
        let group = site.group_of(daemon);
        let samplers = relations.sampler_groups_of(daemon).iter().filter_map(|name| cluster.samplers.get(name));
        let stores = group.iter().flat_map(|group| group.stores.values()).map(|policy| &policy.plugin);
        let sampled = samplers.flat_map(|group| &group.plugins).chain(group.iter().flat_map(|group| &group.plugins));
        let plugins = sampled.map(|key| (key, false)).chain(stores.map(|key| (key, true)));
        let plugins = plugins.filter_map(|(key, is_store)| {
            let plugin = cluster.plugins.get(key)?;
            Some(ManagedPlugin { instance: plugin.instance.clone(), library: plugin.plugin.clone(), is_store })
        });
        Inventory {
            producers: BTreeSet::new(),
            policies: group.into_iter().flat_map(|group| group.stores.keys()).cloned().collect(),
            advertisers: site.advertisers.get(daemon).into_iter().flat_map(BTreeMap::keys).cloned().collect(),
            listeners: group.into_iter().flat_map(|group| group.listeners.keys()).cloned().collect(),
            plugins: plugins.collect(),
        }
    }
}

/// Updates each daemon's inventory of objects to prune when the configuration changes from `before` to `after`.
pub(crate) fn record_removed_objects<'a>(
    before: &IndexedCluster,
    after: &IndexedCluster,
    daemons: impl Iterator<Item = (&'a Name, &'a mut Inventory)>,
) {
    // All daemons of a group have the same producers, possibly thousands, so these are compared once per group.
    let mut left: BTreeMap<(Option<&Name>, Option<&Name>), Vec<Name>> = BTreeMap::new();
    for (daemon, to_prune) in daemons {
        let (was, is) = (before.group_of(daemon), after.group_of(daemon));
        let is_wanted = |name: &Name| is.is_some_and(|group| group.producers.contains_key(name));
        let groups = (before.relations.group_of(daemon), after.relations.group_of(daemon));
        let producers = left.entry(groups).or_insert_with(|| {
            let all = was.into_iter().flat_map(|group| group.producers.keys());
            all.filter(|name| !is_wanted(name)).cloned().collect()
        });
        to_prune.add(Inventory::wanted(before, daemon));
        to_prune.remove(&Inventory::wanted(after, daemon));
        to_prune.producers.extend(producers.iter().cloned());
        to_prune.producers.retain(|name| !is_wanted(name));
    }
}
