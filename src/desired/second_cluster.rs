//! Supports aggregators that two clusters share. Each cluster restricts itself to its own producers there.

use std::collections::{BTreeMap, HashSet};

use super::config::DaemonConfig;
use super::indexed_cluster::IndexedCluster;
use super::updaters::ownership::{is_of_other_cluster, is_permanent};
use crate::ldmsd::Observation;
use crate::ldmsd::observation::{ObservedProducer, ObservedUpdater};
use crate::util::Name;
use crate::util::alternation::Population;

/// The expression that matches all producers.
const ALL: &str = ".*";

impl IndexedCluster {
    /// Returns whether another cluster collects on an aggregator: one of its updaters has a producer that is not this
    /// cluster's.
    pub(crate) fn is_shared(&self, aggregator: &Name, observed: &Observation) -> bool {
        let mut others = observed.updaters.iter().filter(|(name, _)| is_of_other_cluster(name)).peekable();
        others.peek().is_some() && {
            let foreign = self.foreign_producers(aggregator, &observed.producers);
            others.any(|(_, updater)| foreign.iter().any(|producer| updater.producers.contains(*producer)))
        }
    }

    /// Returns whether another cluster configured an aggregator first: updaters with maestro's names are running there,
    /// but none of the aggregator's producers belongs to this cluster.
    pub(crate) fn is_second_cluster(
        &self,
        aggregator: &Name,
        producers: &BTreeMap<Name, ObservedProducer>,
        updaters: &BTreeMap<Name, ObservedUpdater>,
    ) -> bool {
        let is_active_permanent = |(name, found): (&Name, &ObservedUpdater)| {
            is_permanent(name) && found.running && !found.producers.is_empty()
        };
        let listens = self.group_of(aggregator).is_none_or(|group| !group.listeners.is_empty());
        if listens || !updaters.iter().any(is_active_permanent) {
            return false;
        }
        let others = self.foreign_producers(aggregator, producers);
        others.len() == producers.len() && !producers.values().any(|found| self.is_of_managed_daemon(found))
    }

    /// Returns whether a producer collects a daemon that this cluster manages, even if no group lists that daemon.
    fn is_of_managed_daemon(&self, found: &ObservedProducer) -> bool {
        let named = found.sets.iter().filter_map(|set| self.daemon_named_by(&set.instance));
        let mut managed =
            named.filter(|name| self.cluster.is_managed(name)).filter_map(|name| self.cluster.daemons.get(name));
        managed.any(|daemon| daemon.endpoints.iter().any(|endpoint| daemon.host_of(endpoint) == found.host))
    }

    /// Returns whether a producer has advertised itself, and belongs to a daemon that the aggregator's group lists
    /// under `peers`. The daemon is identified by the names of its metric sets.
    pub(crate) fn is_former_advertiser(&self, aggregator: &Name, producer: &ObservedProducer) -> bool {
        if !producer.is_advertised() {
            return false;
        }
        let Some(group) = self.relations.group_of(aggregator) else { return false };
        producer.sets.iter().any(|set| self.peer_named_by(group, &set.instance).is_some())
    }

    /// Returns the daemon after which a metric set is named, if a group lists that daemon under `peers`.
    pub(crate) fn peer_named_by(&self, group: &Name, set: &str) -> Option<&Name> {
        let daemon = self.daemon_named_by(set)?;
        // An advertisement replaces the entry under `peers` only if the group listens for it.
        let listens = !self.cluster.groups.get(group)?.listeners.is_empty();
        let is_received = listens && self.relations.is_advertising(daemon, group);
        let is_peer = !is_received && self.relations.collected_by(daemon).iter().any(|(by, _)| by == group);
        is_peer.then_some(daemon)
    }

    fn daemon_named_by(&self, set: &str) -> Option<&Name> {
        Some(&self.cluster.daemons.get(&Name::from(set.split_once('/')?.0))?.name)
    }

    /// Returns the producers of an aggregator that do not belong to this cluster.
    fn foreign_producers<'a>(
        &self,
        aggregator: &Name,
        producers: &'a BTreeMap<Name, ObservedProducer>,
    ) -> Vec<&'a Name> {
        let own = self.producers_of(aggregator).map(|group| &group.definitions);
        let addresses: HashSet<(&str, u16)> =
            own.into_iter().flat_map(BTreeMap::values).map(|own| (own.host.as_str(), own.port)).collect();
        let listens = self.group_of(aggregator).is_some_and(|group| !group.listeners.is_empty());
        let is_listed = |set: &str| self.daemon_named_by(set).is_some();
        let is_own = |name: &Name, found: &ObservedProducer| {
            own.is_some_and(|own| own.contains_key(name))
                || (found.is_advertised() && (listens || found.sets.iter().any(|set| is_listed(&set.instance))))
                || addresses.contains(&(found.host.as_str(), found.port))
        };
        producers.iter().filter(|(name, found)| !is_own(name, found)).map(|(name, _)| name).collect()
    }

    /// Restricts the updaters and policies that cover all producers to this cluster's producers, because another
    /// cluster also has producers on the aggregator.
    pub(crate) fn restrict_to_own_producers(
        &self,
        aggregator: &Name,
        config: &mut DaemonConfig,
        observed: &Observation,
    ) {
        let others = self.foreign_producers(aggregator, &observed.producers).into_iter().map(Name::as_str);
        let own = self.group_of(aggregator).into_iter().flat_map(|group| group.producers.keys());
        let own: Vec<&str> = own.map(Name::as_str).collect();
        let own = Population::of(others).distinguishing_patterns(&own);
        for wanted in config.updaters.iter_mut().filter(|wanted| wanted.updater.producers == [ALL]) {
            wanted.updater.producers.clone_from(&own);
        }
        for wanted in config.policies.values_mut().filter(|wanted| wanted.policy.producers.is_empty()) {
            wanted.policy.producers.clone_from(&own);
        }
    }
}
