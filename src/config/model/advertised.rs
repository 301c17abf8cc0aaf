//! Adds the daemons that have advertised themselves to a cluster, as producers like the configured ones.
//!
//! The YAML cannot name these producers, because an aggregator names each after the host name that its daemon reports
//! ([`crate::ldmsd::operations::advertising`]). Only a running maestro adds them, and never stores the result.

use std::collections::{BTreeMap, HashSet};

use super::{Cluster, Daemon, Producer, ProducerKind, parse_share_name};
use crate::util::Name;

/// The daemon behind each advertised producer of a group, by producer. A sampler that the YAML does not list has the
/// name of its producer.
pub type AdvertisedDaemons = BTreeMap<Name, Name>;

impl Cluster {
    /// Adds an advertised producer to a group. An unknown daemon is added as a sampler that maestro does not manage.
    pub fn add_advertised(&mut self, group: &Name, producer: &Name, daemon: &Name) {
        let Some(group) = self.groups.get_mut(group) else { return };
        group.producers.entry(producer.clone()).or_insert_with(|| Producer::advertised(producer, daemon));
        if !self.daemons.contains_key(daemon) {
            let host = producer.rsplit_once(':').map_or(producer.as_str(), |(host, _)| host).to_owned();
            self.daemons.insert(daemon.clone(), Daemon { name: daemon.clone(), host, ..Daemon::default() });
        }
    }

    /// Returns the daemons whose endpoints are in the `names` of a `prdcr_listen`, each with the listening group.
    pub(crate) fn expected_advertisers(&self) -> Vec<(&Name, &Name)> {
        let mut expected = Vec::new();
        for (name, group) in &self.groups {
            let endpoints: HashSet<&Name> = group.listeners.values().flat_map(|listener| &listener.endpoints).collect();
            if !endpoints.is_empty() {
                let is_named =
                    |daemon: &&Daemon| daemon.endpoints.iter().any(|endpoint| endpoints.contains(&endpoint.name));
                expected.extend(self.daemons.values().filter(is_named).map(|daemon| (&daemon.name, name)));
            }
        }
        expected
    }

    /// Reverts [`Cluster::add_advertised`] for all producers.
    pub(crate) fn remove_advertised(&mut self) {
        for group in self.groups.values_mut().filter(|group| group.advertised().next().is_some()) {
            for (_, producer) in group.producers.extract_if(.., |_, producer| producer.is_advertised()) {
                if self.daemons.get(&producer.daemon).is_some_and(Daemon::is_unlisted) {
                    self.daemons.remove(&producer.daemon);
                }
            }
        }
    }

    /// Returns the daemon behind a producer of a group, or behind a share (one part of a split producer).
    pub(crate) fn daemon_behind(&self, group: &Name, producer: &Name) -> Option<&Name> {
        let producers = &self.groups.get(group)?.producers;
        let found = producers.get(producer).or_else(|| producers.get(&parse_share_name(producer)?.0))?;
        Some(&found.daemon)
    }
}

impl Daemon {
    /// Returns whether the daemon is known only from its advertisement. The YAML requires an endpoint.
    pub(crate) fn is_unlisted(&self) -> bool {
        self.endpoints.is_empty()
    }
}

impl Producer {
    pub fn is_advertised(&self) -> bool {
        self.kind == ProducerKind::Advertised
    }
}
