//! Finds what has left the configuration of a daemon and therefore has to be pruned from it.
//!
//! A daemon does not tell who made its producers, policies and plugins. So maestro prunes only what it saw leave the
//! configuration, or what the checkpoint of an earlier maestro names. (Updaters tell by their names who made them.)

use std::collections::{BTreeMap, BTreeSet};

use super::inventory::{GivenPlugin, Inventory};
use super::site::Site;
use crate::notation::Name;

impl Inventory {
    /// The objects that a configuration gives to a daemon, apart from producers.
    pub fn wanted(site: &Site, daemon: &Name) -> Inventory {
        let (cluster, relations) = (&site.cluster, &site.relations);
        let group = site.group_of(daemon);
        let samplers = relations.sampler_groups_of(daemon).iter().filter_map(|name| cluster.samplers.get(name));
        let stores = group.iter().flat_map(|group| group.stores.values()).map(|policy| &policy.plugin);
        let sampled = samplers.flat_map(|group| &group.plugins).chain(group.iter().flat_map(|group| &group.plugins));
        let plugins = sampled.map(|key| (key, false)).chain(stores.map(|key| (key, true)));
        let plugins = plugins.filter_map(|(key, is_store)| {
            let plugin = cluster.plugins.get(key)?;
            Some(GivenPlugin { instance: plugin.instance.clone(), library: plugin.plugin.clone(), is_store })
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

/// Notes what a new configuration no longer has, for each of some daemons.
pub fn note_what_left<'a>(before: &Site, after: &Site, daemons: impl Iterator<Item = (&'a Name, &'a mut Inventory)>) {
    // All daemons of a group have the same producers, which may be thousands. So these are compared once for each
    // group.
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
