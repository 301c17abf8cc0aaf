//! Indexes how the daemons and groups of a cluster relate to each other, so that lookups need not scan the cluster.

use std::collections::{BTreeMap, BTreeSet};

use super::{Advertiser, Cluster, MessagingService, Plugin, ProducerKind, Subscription};
use crate::util::Name;
use crate::util::multimap::MultiMap;

/// Cross references of a [`Cluster`], built once for each configuration.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Relations {
    group_of: BTreeMap<Name, Name>,
    collected_by: MultiMap<(Name, Name)>,
    sampler_groups: MultiMap<Name>,
    /// Aggregators by the hosts and the ports of their endpoints.
    aggregators: BTreeMap<String, BTreeMap<u16, Name>>,
    advertises_to: BTreeMap<Name, BTreeSet<Name>>,
    /// The inverse of `advertises_to`.
    advertising: MultiMap<Name>,
    /// The upstream groups from which each aggregator group directly receives metric sets.
    groups_below: BTreeMap<Name, BTreeSet<Name>>,
    /// The inverse of `groups_below`.
    groups_beyond: BTreeMap<Name, BTreeSet<Name>>,
    levels: BTreeMap<Name, u32>,
}

impl Relations {
    pub fn of(cluster: &Cluster) -> Relations {
        let collected_by = cluster.groups.iter().flat_map(|(name, group)| {
            let producers = group.producers.values().filter(|producer| producer.kind != ProducerKind::Bridge);
            producers.map(|producer| (producer.daemon.clone(), (name.clone(), producer.name.clone())))
        });
        let sampler_groups = cluster
            .samplers
            .iter()
            .flat_map(|(name, group)| group.daemons.iter().map(|daemon| (daemon.clone(), name.clone())));
        let mut relations = Relations {
            collected_by: collected_by.collect(),
            sampler_groups: sampler_groups.collect(),
            ..Relations::default()
        };
        for (name, group) in &cluster.groups {
            for aggregator in &group.aggregators {
                relations.group_of.insert(aggregator.clone(), name.clone());
            }
        }
        for daemon in relations.group_of.keys().filter_map(|name| cluster.daemons.get(name)) {
            for endpoint in &daemon.endpoints {
                let ports = relations.aggregators.entry(daemon.host_of(endpoint).to_owned()).or_default();
                ports.insert(endpoint.port, daemon.name.clone());
            }
        }
        for advertiser in cluster.samplers.values().flat_map(|group| &group.advertisers) {
            relations.add_advertiser(advertiser);
        }
        for (daemon, group) in cluster.expected_advertisers() {
            relations.advertises_to.entry(daemon.clone()).or_default().insert(group.clone());
        }
        let pairs =
            relations.advertises_to.iter().flat_map(|(daemon, all)| all.iter().map(move |group| (group, daemon)));
        relations.advertising = pairs.map(|(group, daemon)| (group.clone(), daemon.clone())).collect();
        let mut below: BTreeMap<Name, BTreeSet<Name>> =
            cluster.groups.keys().map(|name| (name.clone(), BTreeSet::new())).collect();
        for (aggregator, group) in
            relations.group_of.iter().filter(|(_, group)| !cluster.groups[*group].has_only_bridges())
        {
            for above in relations.groups_above(aggregator) {
                below.entry(above.clone()).or_default().insert(group.clone());
            }
        }
        for (above, group) in below.iter().flat_map(|(above, all)| all.iter().map(move |group| (above, group))) {
            relations.groups_beyond.entry(group.clone()).or_default().insert(above.clone());
        }
        Relations { levels: levels(&below), groups_below: below, ..relations }
    }

    fn add_advertiser(&mut self, advertiser: &Advertiser) {
        let aggregators = advertiser.targets.iter().filter_map(|target| self.aggregator_at(&target.host, target.port));
        let groups: BTreeSet<Name> = aggregators.filter_map(|aggregator| self.group_of(aggregator)).cloned().collect();
        for daemon in &advertiser.daemons {
            self.advertises_to.entry(daemon.clone()).or_default().extend(groups.iter().cloned());
        }
    }

    /// Returns the upstream groups from which an aggregator group directly receives metric sets.
    pub(crate) fn groups_below(&self, group: &Name) -> impl Iterator<Item = &Name> {
        self.groups_below.get(group).into_iter().flatten()
    }

    /// Returns all upstream groups whose data reaches an aggregator group, directly or indirectly.
    pub(crate) fn all_upstream_groups<'a>(&'a self, group: &'a Name) -> BTreeSet<&'a Name> {
        let mut below = BTreeSet::new();
        let mut next = vec![group];
        while let Some(group) = next.pop() {
            next.extend(self.groups_below(group).filter(|group| below.insert(*group)));
        }
        below
    }

    /// Returns the groups that have a storage policy, and all groups upstream of them.
    pub(crate) fn groups_towards_stores<'a>(&'a self, cluster: &'a Cluster) -> BTreeSet<&'a Name> {
        let storing = cluster.groups.iter().filter(|(_, group)| !group.stores.is_empty());
        storing.flat_map(|(name, _)| self.all_upstream_groups(name).into_iter().chain([name])).collect()
    }

    /// Returns all daemons whose data can reach an aggregator group, some of them more than once.
    pub(crate) fn all_upstream_daemons<'a>(
        &'a self,
        cluster: &'a Cluster,
        group: &'a Name,
    ) -> impl Iterator<Item = &'a Name> {
        let sources = move |name: &'a Name| {
            let producers = cluster.groups.get(name).into_iter().flat_map(|group| group.producers.values());
            let collected = producers.filter(|producer| producer.kind != ProducerKind::Bridge);
            collected.map(|producer| &producer.daemon).chain(self.daemons_advertising_to(name))
        };
        self.all_upstream_groups(group).into_iter().chain([group]).flat_map(sources)
    }

    /// Returns all groups that a daemon's data can reach, directly or indirectly.
    pub(crate) fn all_downstream_groups<'a>(&'a self, daemon: &Name) -> BTreeSet<&'a Name> {
        self.with_downstream_groups(self.groups_above(daemon))
    }

    /// Returns some groups, and all that their data can reach.
    pub(crate) fn with_downstream_groups<'a>(
        &'a self,
        groups: impl IntoIterator<Item = &'a Name>,
    ) -> BTreeSet<&'a Name> {
        let mut above = BTreeSet::new();
        let mut next = Vec::from_iter(groups);
        while let Some(group) = next.pop() {
            if above.insert(group) {
                next.extend(self.groups_beyond.get(group).into_iter().flatten());
            }
        }
        above
    }

    /// Returns the level of an aggregator group, which is 1 if the group collects only from samplers.
    pub fn level_of(&self, group: &Name) -> u32 {
        self.levels.get(group).copied().unwrap_or(1)
    }

    pub(crate) fn aggregator_at(&self, host: &str, port: u16) -> Option<&Name> {
        self.aggregators.get(host)?.get(&port)
    }

    /// Returns the aggregator group that a daemon belongs to.
    pub fn group_of(&self, daemon: &Name) -> Option<&Name> {
        self.group_of.get(daemon)
    }

    /// Returns the producers of a daemon, each with its group. In the cluster in effect, these include its shares and
    /// the producers under which it has advertised itself. [`Relations::groups_above`] needs no advertisement.
    pub fn collected_by(&self, daemon: &Name) -> &[(Name, Name)] {
        self.collected_by.get(daemon)
    }

    pub fn advertises_to<'a>(&'a self, daemon: &Name) -> impl Iterator<Item = &'a Name> + use<'a> {
        self.advertises_to.get(daemon).into_iter().flatten()
    }

    /// Returns the downstream groups that receive the metric sets of a daemon, because they collect from it or because
    /// it advertises itself to them.
    pub(crate) fn groups_above<'a>(&'a self, daemon: &Name) -> impl Iterator<Item = &'a Name> + use<'a> {
        let collecting = self.collected_by(daemon).iter().map(|(group, _)| group);
        let awaiting = self.advertises_to(daemon).filter({
            let collecting = collecting.clone();
            move |group| collecting.clone().all(|other| other != *group)
        });
        collecting.chain(awaiting)
    }

    pub(crate) fn is_advertising(&self, daemon: &Name, group: &Name) -> bool {
        self.advertises_to.get(daemon).is_some_and(|groups| groups.contains(group))
    }

    pub(crate) fn daemons_advertising_to(&self, group: &Name) -> impl Iterator<Item = &Name> {
        self.advertising.get(group).iter()
    }

    pub(crate) fn sampler_groups_of(&self, daemon: &Name) -> &[Name] {
        self.sampler_groups.get(daemon)
    }

    /// Returns the messaging services (streams, messages) to enable on a daemon. Unless the configuration enables or
    /// disables a service explicitly, the service is enabled if a subscription, a plugin or a sampler policy needs it.
    pub(crate) fn services_of(&self, cluster: &Cluster, name: &Name) -> BTreeSet<MessagingService> {
        let Some(daemon) = cluster.daemons.get(name) else { return BTreeSet::new() };
        let subscriptions: Vec<&Subscription> = self.subscriptions(cluster, name).collect();
        let of_plugins: Vec<&MessagingService> = self.plugins_of(cluster, name).flat_map(Plugin::services).collect();
        let is_needed = |service: MessagingService| {
            subscriptions.iter().any(|one| service.carries(one))
                || of_plugins.contains(&&service)
                || (service == MessagingService::Messages && daemon.has_sampler_policy())
        };
        let is_enabled =
            |service: &MessagingService| daemon.service_setting(*service).unwrap_or_else(|| is_needed(*service));
        MessagingService::ALL.into_iter().filter(is_enabled).collect()
    }

    /// Returns the plugins of a daemon, except those of its storage policies.
    pub(crate) fn plugins_of<'a>(
        &'a self,
        cluster: &'a Cluster,
        daemon: &Name,
    ) -> impl Iterator<Item = &'a Plugin> + use<'a> {
        let entries = self.sampler_groups_of(daemon).iter().filter_map(|entry| cluster.samplers.get(entry));
        let group = self.group_of(daemon).and_then(|group| cluster.groups.get(group));
        let keys = entries.flat_map(|entry| &entry.plugins).chain(group.into_iter().flat_map(|group| &group.plugins));
        keys.filter_map(|key| cluster.plugins.get(key))
    }

    /// Returns the subscriptions that a daemon takes part in, as subscriber or as source.
    pub fn subscriptions<'a>(&'a self, cluster: &'a Cluster, daemon: &Name) -> impl Iterator<Item = &'a Subscription> {
        let groups = self.groups_above(daemon).chain(self.group_of(daemon));
        groups.filter_map(|group| cluster.groups.get(group)).flat_map(|group| &group.subscriptions)
    }
}

/// Returns the aggregation level of each collector (an aggregator or a group), counting from 1, given its sources.
/// Sources that are not collectors are ignored. A cycle is broken by treating one of the remaining collectors as the
/// lowest.
pub fn levels(sources: &BTreeMap<Name, BTreeSet<Name>>) -> BTreeMap<Name, u32> {
    let mut levels = BTreeMap::new();
    let mut left: BTreeMap<&Name, &BTreeSet<Name>> = sources.iter().collect();
    let mut level = 1;
    while let Some((first, _)) = left.first_key_value() {
        let has_none_below = |below: &BTreeSet<Name>| below.iter().all(|source| !left.contains_key(source));
        let lowest = left.iter().filter(|(_, below)| has_none_below(below)).map(|(name, _)| *name);
        let mut next: Vec<&Name> = lowest.collect();
        if next.is_empty() {
            next.push(first);
        }
        for name in next {
            left.remove(name);
            levels.insert(name.clone(), level);
        }
        level += 1;
    }
    levels
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the levels of collectors that are each written with their sources: `b: a s`.
    fn of(written: &[&str]) -> Vec<(String, u32)> {
        let read = |line: &&str| {
            let (name, below) = line.split_once(':').unwrap();
            (Name::from(name), below.split_whitespace().map(Name::from).collect())
        };
        levels(&written.iter().map(read).collect()).into_iter().map(|(name, level)| (name.to_string(), level)).collect()
    }

    fn expected(levels: &[(&str, u32)]) -> Vec<(String, u32)> {
        levels.iter().map(|(name, level)| ((*name).to_owned(), *level)).collect()
    }

    #[test]
    fn collector_is_above_all_of_its_sources() {
        let levels = of(&["top: a b s-1", "b: a s-2", "a: s-1", "idle:"]);
        assert_eq!(levels, expected(&[("a", 1), ("b", 2), ("idle", 1), ("top", 3)]));
    }

    #[test]
    fn cycle_gets_levels() {
        assert_eq!(of(&["a: b", "b: a", "c: b"]), expected(&[("a", 1), ("b", 2), ("c", 3)]));
    }
}
