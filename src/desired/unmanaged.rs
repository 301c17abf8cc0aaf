//! Finds unmanaged objects on an aggregator: objects that maestro did not create, and that fetch the same sets as
//! maestro's objects.
//!
//! maestro never removes them, because the operator may need them. However, they double the cost, and downstream
//! aggregators may miss samples, because a daemon holds each metric set only once
//! ([`crate::ldmsd::operations::ticks`]).

use std::cell::LazyCell;
use std::collections::HashSet;

use super::advertiser_names::listeners_for;
use super::advertising::ADVERTISER;
use super::config::DaemonConfig;
use super::indexed_cluster::IndexedCluster;
use super::inventory::instance_name;
use super::last_applied::LastApplied;
use super::subject::Subject;
use super::updaters::ownership::{is_made_by_maestro, is_managed};
use crate::config::model::{Coverage, SetCoverage};
use crate::ldmsd::Numbering;
use crate::ldmsd::Observation;
use crate::ldmsd::observation::{ObservedProducer, ObservedUpdater, ProducerState};
use crate::util::{Name, NameSet};

/// The maximum number of producers whose sets are compared. Producers are very similar, so a sample is enough.
const MAX_COMPARED_PRODUCERS: usize = 1_000;

#[derive(Debug, Default)]
pub(crate) struct UnmanagedObjects {
    /// Unmanaged updaters that fetch sets that maestro's updaters also fetch.
    pub updaters: NameSet,
    /// Unmanaged producers that connect to the same address as a producer of the group, or to one of its advertisers.
    pub producers: NameSet,
    /// Unmanaged producers at other addresses that maestro's own updaters fetch from. They may belong to another
    /// cluster whose maestro uses the same updater names.
    pub foreign: NameSet,
}

impl IndexedCluster {
    /// Returns the unmanaged objects on an aggregator whose desired state is `config`.
    pub(crate) fn unmanaged_objects(
        &self,
        aggregator: &Name,
        config: &DaemonConfig,
        observed: &Observation,
        last_applied: &LastApplied,
    ) -> UnmanagedObjects {
        let running = || observed.updaters.iter().filter(|(_, updater)| updater.running);
        let is_ours =
            |producer: &Name| self.group_of(aggregator).is_some_and(|group| group.producers.contains_key(producer));
        let updaters = running().filter(|(name, updater)| {
            !is_managed(name, last_applied) && overlaps_managed_updater(updater, config, observed, is_ours)
        });
        let updaters = updaters.map(|(name, _)| name.clone()).collect();

        let Some(group) = self.producers_of(aggregator) else {
            return UnmanagedObjects { updaters, ..UnmanagedObjects::default() };
        };
        let is_unknown = |name: &Name, found: &ObservedProducer| {
            // Advertised producers and the daemon's own advertisers were not added manually, so only `active` ones
            // count.
            found.state.is_started()
                && found.kind == "active"
                && !group.definitions.contains_key(name)
                && !config.to_prune.producers.contains(name)
                && !config.retired.contains(name)
        };
        let is_fetched = |name: &Name, found: &ObservedProducer| {
            found.ready_sets().next().is_some() || running().any(|(_, updater)| updater.producers.contains(name))
        };
        let unknown =
            observed.producers.iter().filter(|(name, found)| is_unknown(name, found) && is_fetched(name, found));
        let addresses = LazyCell::new(|| {
            let definitions = group.definitions.values();
            let groups = self.relations.group_of(aggregator).into_iter();
            let advertising = groups.flat_map(|group| self.relations.daemons_advertising_to(group));
            let advertised = advertising
                .filter_map(|name| self.cluster.daemons.get(name))
                .flat_map(|daemon| daemon.endpoints.iter().map(|endpoint| (daemon.host_of(endpoint), endpoint.port)));
            let configured = definitions.map(|definition| (definition.host.as_str(), definition.port));
            configured.chain(advertised).collect::<HashSet<_>>()
        });
        let mut objects = UnmanagedObjects { updaters, ..UnmanagedObjects::default() };
        for (name, found) in unknown {
            if addresses.contains(&(found.host.as_str(), found.port)) {
                objects.producers.insert(name.clone());
            } else if running().any(|(updater, found)| is_made_by_maestro(updater) && found.producers.contains(name)) {
                objects.foreign.insert(name.clone());
            }
        }
        objects
    }
}

/// Returns the active objects of a daemon that `config` does not have, and that maestro leaves alone.
pub(crate) fn untouched_objects(
    config: &DaemonConfig,
    observed: &Observation,
    last_applied: &LastApplied,
    numbering: Numbering,
) -> Vec<Subject> {
    let is_configured = |name: &Name| {
        config.plugins.iter().any(|(instance, wanted)| instance_name(instance, &wanted.plugin, numbering) == *name)
    };
    let mut objects: Vec<Subject> =
        observed.plugins.keys().filter(|name| !is_configured(name)).cloned().map(Subject::Plugin).collect();
    // An advertiser waits in STANDBY until an aggregator starts its producer.
    let runs = |found: &ObservedProducer| {
        found.state.is_started() || (found.kind == ADVERTISER && found.state == ProducerState::Standby)
    };
    for (name, found) in observed.producers.iter().filter(|(_, found)| runs(found)) {
        if !config.producers.contains_key(name)
            && !config.advertised.contains_key(name)
            && !config.retired.contains(name)
            && !config.advertisers.contains_key(name)
        {
            objects.push(if found.kind == ADVERTISER {
                Subject::Advertiser(name.clone())
            } else {
                Subject::Producer(name.clone())
            });
        }
    }
    let managed: Vec<_> = config.listeners.keys().flat_map(|name| listeners_for(name, observed)).collect();
    let listeners = observed.listeners.values().filter(|found| found.running && !managed.contains(found));
    objects.extend(listeners.map(|found| Subject::ProducerListener(found.name.clone())));
    let updaters = observed.updaters.values().filter(|found| found.running && !is_managed(&found.name, last_applied));
    objects.extend(updaters.map(|found| Subject::Updater(found.name.clone())));
    let policies =
        observed.policies.values().filter(|found| found.running && !config.policies.contains_key(&found.name));
    objects.extend(policies.map(|found| Subject::StoragePolicy(found.name.clone())));
    objects
}

/// Returns whether an updater fetches a set that a configured updater also fetches. `is_ours` takes a producer.
fn overlaps_managed_updater(
    updater: &ObservedUpdater,
    config: &DaemonConfig,
    observed: &Observation,
    is_ours: impl Fn(&Name) -> bool,
) -> bool {
    let Some(sets) = SetCoverage::of_observed(updater) else { return false };
    let ours: Vec<Coverage> = config.updaters.iter().filter_map(|wanted| Coverage::of(wanted)).collect();
    let common = updater.producers.iter().filter(|name| is_ours(name));
    let started = common.filter_map(|name| Some((name, observed.producers.get(name)?)));
    let mut started = started.filter(|(_, found)| found.state.is_started()).take(MAX_COMPARED_PRODUCERS);
    started.any(|(name, found)| {
        let ours: Vec<&Coverage> = ours.iter().filter(|coverage| coverage.has(name)).collect();
        found
            .sets
            .iter()
            .any(|set| sets.has(&set.instance, &set.schema) && ours.iter().any(|coverage| coverage.fetches(set)))
    })
}
