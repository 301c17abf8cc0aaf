//! Names the producers of a world's daemons, whatever their kind.

use std::sync::Arc;

use maestro::config::model::{Relations, parse_share_name};
use maestro::report::ClusterEvent;
use maestro::report::catalog::events::daemons::FileColumnsChanged;
use maestro::simulation::daemon::{Daemon, MetricSet};
use maestro::util::Name;

use super::super::variants::{HEAVY_FACTOR, Variant};
use super::World;
use crate::harness::bystanders::SLOW_PLUGIN;

impl World {
    pub(crate) fn update_topology(&mut self) {
        let relations = Relations::of(&self.cluster);
        let mut topology = (*self.cluster).clone();
        // A node that is off never advertises itself.
        for (name, daemon) in self.cluster.daemons.iter().filter(|(name, _)| !name.ends_with("-off")) {
            let host_name = self.network.host_names.get(&daemon.host).unwrap_or(&daemon.host);
            for group in relations.advertises_to(name) {
                // Every simulated daemon advertises port 1.
                topology.add_advertised(group, &format!("{host_name}:1").into(), name);
            }
        }
        let mut resolved = Arc::unwrap_or_clone(Arc::clone(&self.cluster).resolved_for_daemons());
        for (name, group) in &mut resolved.groups {
            group.producers = topology.groups[name].producers.clone();
        }
        (self.topology, self.resolved) = (Arc::new(topology), Arc::new(resolved));
        self.history.configurations_us.push(self.now_us());
        self.update_routes();
    }

    /// Returns the name under which the aggregators know a daemon.
    pub(crate) fn producer_of(&self, daemon: &str) -> Name {
        let mut producers = self.topology.groups.values().flat_map(|group| group.producers.values());
        producers.find(|producer| producer.daemon == daemon).unwrap().name.clone()
    }

    /// Returns the daemon behind a producer or a share.
    pub(crate) fn daemon_of(&self, producer: &Name) -> Name {
        let whole = parse_share_name(producer).map_or_else(|| producer.clone(), |(whole, _)| whole);
        self.topology.groups.values().find_map(|group| group.producers.get(&whole)).unwrap().daemon.clone()
    }

    /// Returns the metric sets of a daemon. Those of the heavy sampler of [`Variant::Sets`] seem larger than they are.
    pub(crate) fn weighed_sets(&self, name: &Name, daemon: &Daemon) -> Vec<MetricSet> {
        let factor = if self.is_heavy(name) { HEAVY_FACTOR } else { 1 };
        let sets = daemon.directory_sets(self.now_us()).into_iter();
        sets.map(|set| MetricSet { data_size_bytes: set.data_size_bytes * factor, ..set }).collect()
    }

    /// Returns whether an event reports that a file has rows of two sizes, and the file holds a set of the heavy
    /// sampler. That is true of the sizes that [`World::weighed_sets`] shows.
    pub(crate) fn is_about_inflated_rows(&self, event: &ClusterEvent) -> bool {
        let Some(changed) = event.details.get::<FileColumnsChanged>() else { return false };
        let mut heavy = self.history.routes.iter().filter(|route| self.is_heavy(&route.sampler));
        heavy.any(|route| {
            // A store has the slow set for minutes before its first row.
            (route.set.ends_with(SLOW_PLUGIN) && changed.policy.starts_with("slow-"))
                || self.history.rows.get(&route.set).is_some_and(|rows| rows.contains_key(changed.policy.as_str()))
        })
    }

    pub(super) fn is_heavy(&self, daemon: &Name) -> bool {
        let first = self.full_cluster.samplers.values().flat_map(|entry| &entry.daemons).next();
        let aggregates = self.full_cluster.groups.values().any(|group| group.aggregators.contains(daemon));
        self.variant == Variant::Sets && first == Some(daemon) && !aggregates
    }
}
