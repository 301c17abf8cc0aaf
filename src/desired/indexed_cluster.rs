//! Holds a cluster together with the lookup tables that are derived from it once per configuration.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use super::advertising::advertisers_to_all;
use super::config::{AdvertiserWanted, ProducerDefinition};
use super::derived_names::Suffix;
use super::plugin_config::PerNodeOptions;
use crate::config::model::{
    AdvertisedDaemons, AggregatorGroup, AuthDomain, Cluster, FastestPlugins, MatchField, Relations, UpdaterMode,
};
use crate::ldmsd::PluginProperty;
use crate::ldmsd::observation::ObservedProducer;
use crate::util::Name;
use crate::util::regex::Pattern;
use crate::util::shared::ShrinkToFit;

/// A cluster, its cross references, and what all aggregators of a group have in common.
#[derive(Debug, Clone, Default)]
pub struct IndexedCluster {
    pub cluster: Arc<Cluster>,
    pub relations: Relations,
    /// The connections by which each daemon advertises itself, by name.
    pub advertisers: BTreeMap<Name, BTreeMap<Name, AdvertiserWanted>>,
    /// By group and daemon, the positions in the group of the aggregators to which the daemon advertises itself.
    advertised_within: BTreeMap<Name, BTreeMap<Name, Arc<BTreeSet<u16>>>>,
    /// Derived on first use, because only the aggregators of a group need its producers.
    groups: BTreeMap<Name, OnceLock<GroupProducers>>,
    /// The hosts with several daemons. Derived on first use, like `groups`.
    shared_hosts: OnceLock<Arc<BTreeSet<String>>>,
    /// Derived on first use, like `groups`.
    has_unmanaged_sources: OnceLock<bool>,
    /// The groups in which a producer is split into shares. Derived on first use, like `groups`.
    with_shares: OnceLock<BTreeSet<Name>>,
    /// The result of [`IndexedCluster::updater_intervals`] for each group. Derived on first use, like `groups`.
    updater_intervals: OnceLock<BTreeMap<Name, BTreeSet<Option<Duration>>>>,
    /// Derived on first use, like `groups`.
    fastest_plugins: OnceLock<FastestPlugins>,
    /// The producers of each group that are aggregators themselves.
    aggregators_below: BTreeMap<Name, BTreeSet<Name>>,
    /// The groups of which a producer is an aggregator. Unlike `aggregators_below`, this includes bridges.
    connected_to_aggregators: BTreeSet<Name>,
    /// The result of [`Cluster::hint_delay`] for each group that has an `auto` updater.
    pub(crate) hint_delays: BTreeMap<Name, Duration>,
    pub(super) per_node: PerNodeOptions,
    /// The `sets` patterns that select metric sets by name.
    pub(super) set_patterns: Vec<Pattern>,
}

/// The producers that maestro adds to the aggregators of a group, with their authentication domains.
#[derive(Debug, Clone, Default)]
pub(super) struct GroupProducers {
    pub(super) definitions: BTreeMap<Name, Arc<ProducerDefinition>>,
    pub(super) auth_domains: BTreeMap<Name, AuthDomain>,
}

impl IndexedCluster {
    pub fn of(cluster: Arc<Cluster>) -> IndexedCluster {
        let relations = Relations::of(&cluster);
        let advertisers = advertisers_to_all(&cluster, &relations);
        let groups = cluster.groups.keys().map(|name| (name.clone(), OnceLock::new())).collect();
        let per_node = PerNodeOptions::of(&cluster);
        let aggregators_below = aggregators_below(&cluster, &relations);
        let set_patterns = set_patterns(&cluster);
        let advertised_within = advertised_within(&cluster, &relations, &advertisers);
        let has_auto = |group: &AggregatorGroup| group.updaters.iter().any(|updater| updater.mode == UpdaterMode::Auto);
        let with_auto = cluster.groups.iter().filter(|(_, group)| has_auto(group));
        let hint_delays = with_auto.map(|(name, group)| (name.clone(), cluster.hint_delay(group))).collect();
        IndexedCluster {
            connected_to_aggregators: connected_to_aggregators(&cluster, &relations),
            hint_delays,
            cluster,
            relations,
            advertisers,
            advertised_within,
            groups,
            shared_hosts: OnceLock::new(),
            has_unmanaged_sources: OnceLock::new(),
            with_shares: OnceLock::new(),
            updater_intervals: OnceLock::new(),
            fastest_plugins: OnceLock::new(),
            aggregators_below,
            per_node,
            set_patterns,
        }
    }

    /// Returns the distinct intervals of a group's updaters; `None` for one that follows the samplers, or is unknown.
    pub(crate) fn updater_intervals(&self, group: &Name) -> impl Iterator<Item = Option<Duration>> {
        let of_group = |group: &AggregatorGroup| {
            let updaters = group.updaters.iter();
            updaters.map(|updater| updater.interval.duration().filter(|_| updater.mode != UpdaterMode::Auto)).collect()
        };
        let of_all = || self.cluster.groups.iter().map(|(name, group)| (name.clone(), of_group(group))).collect();
        self.updater_intervals.get_or_init(of_all).get(group).into_iter().flatten().copied()
    }

    /// Returns whether a producer of a group is split into shares.
    pub(crate) fn has_shares(&self, group: &Name) -> bool {
        let has_any = |group: &AggregatorGroup| group.producers.values().any(|producer| producer.share.is_some());
        let split = self.cluster.groups.iter().filter(|(_, group)| has_any(group));
        self.with_shares.get_or_init(|| split.map(|(name, _)| name.clone()).collect()).contains(group)
    }

    pub(crate) fn fastest_plugins(&self) -> FastestPlugins {
        *self.fastest_plugins.get_or_init(|| FastestPlugins::of(&self.cluster))
    }

    pub(super) fn shared_hosts(&self) -> &Arc<BTreeSet<String>> {
        self.shared_hosts.get_or_init(|| {
            let mut first_daemons = HashMap::new();
            let endpoints = self.cluster.daemons.values().flat_map(|daemon| {
                daemon.endpoints.iter().map(move |endpoint| (daemon.host_of(endpoint), &daemon.name))
            });
            let shared = endpoints.filter(|(host, daemon)| first_daemons.entry(*host).or_insert(*daemon) != daemon);
            Arc::new(shared.map(|(host, _)| host.to_owned()).collect())
        })
    }

    /// Returns whether a producer of an aggregator has another address than the configuration gives it.
    pub(crate) fn has_old_address(&self, aggregator: &Name, found: &ObservedProducer) -> bool {
        let wanted = self.producers_of(aggregator).and_then(|group| group.definitions.get(&found.name));
        wanted.is_some_and(|wanted| (&wanted.host, wanted.port, &wanted.xprt) != (&found.host, found.port, &found.xprt))
    }

    /// Returns whether an `auto` updater on any later level fetches the metric sets of an aggregator.
    pub(crate) fn is_upstream_of_auto(&self, aggregator: &Name) -> bool {
        let group = self.relations.group_of(aggregator).filter(|_| !self.hint_delays.is_empty());
        let reached = self.relations.with_downstream_groups(group);
        reached.into_iter().any(|later| Some(later) != group && self.hint_delays.contains_key(later))
    }

    /// Takes over the plugins of a cluster that differs only in their schedules and options.
    pub fn reschedule(&mut self, cluster: &Cluster) {
        self.per_node = PerNodeOptions::of(cluster);
        self.fastest_plugins.take();
        Arc::make_mut(&mut self.cluster).plugins.clone_from(&cluster.plugins);
    }

    /// Replaces the advertised producers of all groups.
    pub fn set_advertised(&mut self, groups: &BTreeMap<Name, AdvertisedDaemons>) {
        let has_any = self.cluster.groups.values().any(|group| group.advertised().next().is_some());
        if !has_any && groups.values().all(BTreeMap::is_empty) {
            return;
        }
        let cluster = Arc::make_mut(&mut self.cluster);
        cluster.remove_advertised();
        for (group, daemons) in groups {
            daemons.iter().for_each(|(producer, daemon)| cluster.add_advertised(group, producer, daemon));
        }
        self.relations = Relations::of(cluster);
        self.aggregators_below = aggregators_below(cluster, &self.relations);
        self.connected_to_aggregators = connected_to_aggregators(cluster, &self.relations);
    }

    /// Returns the aggregators to which a daemon is configured to advertise itself.
    pub(crate) fn advertised_to<'a>(&'a self, daemon: &Name) -> impl Iterator<Item = &'a Name> + use<'a> {
        let advertisers = self.advertisers.get(daemon).into_iter().flat_map(BTreeMap::values);
        advertisers.filter_map(|wanted| self.relations.aggregator_at(&wanted.target.host, wanted.target.port))
    }

    /// Like [`Self::advertised_to`], but as positions in one group; `None` if there is none.
    pub(crate) fn advertised_within(&self, group: &Name, daemon: &Name) -> Option<&Arc<BTreeSet<u16>>> {
        self.advertised_within.get(group)?.get(daemon)
    }

    /// Returns the group that an aggregator belongs to.
    pub fn group_of(&self, aggregator: &Name) -> Option<&AggregatorGroup> {
        self.cluster.groups.get(self.relations.group_of(aggregator)?)
    }

    /// Returns whether a daemon is the only aggregator of its group.
    pub(crate) fn is_sole_aggregator(&self, daemon: &Name) -> bool {
        self.group_of(daemon).is_some_and(|group| group.aggregators.len() == 1)
    }

    /// Returns the groups that the metric sets of some daemons may reach, directly or through any member of a group.
    pub(crate) fn groups_downstream_of<'a>(
        &'a self,
        daemons: impl IntoIterator<Item = &'a Name>,
    ) -> BTreeSet<&'a Name> {
        let mut reached = BTreeSet::new();
        let mut pending: Vec<&Name> = daemons.into_iter().collect();
        while let Some(daemon) = pending.pop() {
            let new = self.relations.groups_above(daemon).filter(|group| reached.insert(*group));
            pending.extend(new.filter_map(|group| self.cluster.groups.get(group)).flat_map(|group| &group.aggregators));
        }
        reached
    }

    pub(crate) fn has_only_samplers(&self, group: &Name) -> bool {
        !self.connected_to_aggregators.contains(group)
    }

    pub(crate) fn aggregators_below(&self, group: &Name) -> Option<&BTreeSet<Name>> {
        self.aggregators_below.get(group)
    }

    /// Returns whether a daemon is expected to have metric sets of its own: it has sampler plugins in the
    /// configuration, or it is a sampler that maestro does not manage.
    pub(crate) fn should_sample(&self, daemon: &Name) -> bool {
        let IndexedCluster { cluster, relations, .. } = self;
        let has_plugins = relations.plugins_of(cluster, daemon).any(|plugin| !plugin.stores());
        has_plugins || (relations.group_of(daemon).is_none() && !cluster.is_managed(daemon))
    }

    /// Returns the interval of a daemon's fastest plugin.
    pub(crate) fn first_sample_after(&self, daemon: &Name) -> Option<Duration> {
        self.relations.plugins_of(&self.cluster, daemon).filter_map(|plugin| plugin.interval.as_ref()?.duration()).min()
    }

    /// Returns whether all plugins of a sampler wait for a job, a mount or a message, so that it may have no set.
    pub(crate) fn may_be_idle(&self, daemon: &Name) -> bool {
        let mut plugins = self.relations.plugins_of(&self.cluster, daemon).filter(|plugin| !plugin.stores()).peekable();
        self.relations.group_of(daemon).is_none()
            && plugins.peek().is_some()
            && plugins.all(|plugin| plugin.library().expectation().may_be_idle())
    }

    /// Returns whether metric sets of a daemon come and go with jobs.
    pub(crate) fn has_job_sets(&self, daemon: &Name) -> bool {
        self.relations
            .plugins_of(&self.cluster, daemon)
            .any(|plugin| plugin.library().has(PluginProperty::HasSetsPerJob))
    }

    /// Returns whether the configuration leaves open whether a daemon has metric sets of its own. The daemon may load
    /// plugins from its own configuration file.
    pub(crate) fn may_sample(&self, daemon: &Name) -> bool {
        self.relations.group_of(daemon).is_none() && self.relations.sampler_groups_of(daemon).is_empty()
    }

    /// Returns whether any group collects from a daemon to which maestro does not connect.
    pub(crate) fn has_unmanaged_sources(&self) -> bool {
        let mut producers = self.cluster.groups.values().flat_map(|group| group.producers.values());
        *self.has_unmanaged_sources.get_or_init(|| producers.any(|each| !self.cluster.is_managed(&each.daemon)))
    }

    /// Returns the name of the configured storage policy that a policy of an aggregator is, or is derived from.
    pub(crate) fn configured_policy(&self, aggregator: &Name, policy: &Name) -> Name {
        let is_configured =
            |name: &str| self.group_of(aggregator).is_some_and(|group| group.stores.contains_key(&Name::from(name)));
        let origin = Suffix::split(policy).filter(|(origin, _)| !is_configured(policy) && is_configured(origin));
        origin.map_or_else(|| policy.clone(), |(origin, _)| origin.into())
    }

    /// Returns all producers of an aggregator's group, any of which the aggregator may have.
    pub(super) fn producers_of(&self, aggregator: &Name) -> Option<&GroupProducers> {
        let name = self.relations.group_of(aggregator)?;
        let group = self.cluster.groups.get(name)?;
        Some(self.groups.get(name)?.get_or_init(|| GroupProducers::of(&self.cluster, group)))
    }
}

fn advertised_within(
    cluster: &Cluster,
    relations: &Relations,
    advertisers: &BTreeMap<Name, BTreeMap<Name, AdvertiserWanted>>,
) -> BTreeMap<Name, BTreeMap<Name, Arc<BTreeSet<u16>>>> {
    let of_group = |(name, group): (&Name, &AggregatorGroup)| {
        let positions: BTreeMap<&Name, u16> = group.aggregators.iter().zip(0..).collect();
        let position = |AdvertiserWanted { target, .. }: &AdvertiserWanted| {
            positions.get(relations.aggregator_at(&target.host, target.port)?).copied()
        };
        let of_daemon = |daemon: &Name| {
            let targets: BTreeSet<u16> = advertisers.get(daemon)?.values().filter_map(position).collect();
            (!targets.is_empty()).then(|| (daemon.clone(), Arc::new(targets)))
        };
        (name.clone(), relations.daemons_advertising_to(name).filter_map(of_daemon).collect())
    };
    cluster.groups.iter().map(of_group).collect()
}

fn aggregators_below(cluster: &Cluster, relations: &Relations) -> BTreeMap<Name, BTreeSet<Name>> {
    let mut below: BTreeMap<Name, BTreeSet<Name>> = BTreeMap::new();
    let aggregators =
        cluster.groups.values().filter(|group| !group.has_only_bridges()).flat_map(|group| &group.aggregators);
    for (group, producer) in aggregators.flat_map(|aggregator| relations.collected_by(aggregator)) {
        below.entry(group.clone()).or_default().insert(producer.clone());
    }
    below
}

fn connected_to_aggregators(cluster: &Cluster, relations: &Relations) -> BTreeSet<Name> {
    let has_any = |group: &AggregatorGroup| {
        group.producers.values().any(|producer| relations.group_of(&producer.daemon).is_some())
    };
    cluster.groups.iter().filter(|(_, group)| has_any(group)).map(|(name, _)| name.clone()).collect()
}

fn set_patterns(cluster: &Cluster) -> Vec<Pattern> {
    let sets = cluster.groups.values().flat_map(|group| &group.updaters).flat_map(|updater| &updater.sets);
    let expressions: BTreeSet<&str> =
        sets.filter(|set| set.field == MatchField::Instance).map(|set| set.regex.as_str()).collect();
    expressions.into_iter().filter_map(Pattern::new).collect()
}

impl GroupProducers {
    fn of(cluster: &Cluster, group: &AggregatorGroup) -> GroupProducers {
        let mut producers = GroupProducers::default();
        for producer in group.producers.values().filter(|producer| !producer.is_advertised()) {
            let Some((daemon, endpoint)) = cluster.endpoint(&producer.daemon, &producer.endpoint) else { continue };
            if let Some(domain) = endpoint.auth.attribute() {
                producers.auth_domains.entry(domain.clone()).or_insert_with(|| endpoint.auth.clone());
            }
            let definition = ProducerDefinition {
                producer: producer.clone(),
                host: daemon.host_of(endpoint).to_owned(),
                port: endpoint.port,
                xprt: endpoint.xprt.clone(),
                auth: endpoint.auth.attribute().cloned(),
            };
            producers.definitions.insert(producer.name.clone(), Arc::new(definition));
        }
        GroupProducers { definitions: producers.definitions.dense(), ..producers }
    }
}
