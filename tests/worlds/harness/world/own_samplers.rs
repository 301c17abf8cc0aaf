//! Samplers that start their own plugins from a file, so that maestro knows less about them than the oracles.

use std::sync::Arc;

use maestro::config::model::Cluster;
use maestro::util::Name;
use serde::{Deserialize, Serialize};

use super::World;
use crate::harness::startup_files::commands_of_files;

/// Whether maestro configures the samplers, and whether it can connect to them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Samplers {
    /// maestro configures the samplers.
    #[default]
    Managed,
    /// The samplers have no `maestro_comm`.
    Unmanaged,
    /// The samplers have `maestro_comm`, but the YAML file has no `samplers`.
    Undescribed,
    /// The samplers have no `maestro_comm`, and the YAML file has only the first plugin of the first `samplers` entry.
    PartlyDescribed,
}

impl Samplers {
    /// Returns the cluster that the site runs.
    pub(crate) fn rewrite(self, mut cluster: Cluster) -> Cluster {
        if matches!(self, Samplers::Unmanaged | Samplers::PartlyDescribed) {
            for sampler in cluster.samplers.values().flat_map(|entry| &entry.daemons) {
                for endpoint in &mut cluster.daemons.get_mut(sampler).unwrap().endpoints {
                    endpoint.maestro_comm = false;
                }
            }
        }
        cluster
    }
}

impl World {
    /// Starts the plugins of all samplers, unless that is maestro's job.
    pub(crate) fn begin_samplers(&mut self, samplers: Samplers) {
        self.samplers = samplers;
        for daemon in Arc::clone(&self.cluster).daemons.keys() {
            self.run_own_file(daemon);
        }
    }

    /// Lets a sampler that has just started read its file, if it has one.
    pub(super) fn run_own_file(&mut self, daemon: &Name) {
        let is_sampler = || self.cluster.samplers.values().any(|entry| entry.daemons.contains(daemon));
        if self.samplers == Samplers::Managed || !is_sampler() || !self.is_up(daemon) {
            return;
        }
        for command in &commands_of_files(self, self.imitation)[daemon] {
            let reply = self.network.request_from_other_client(&self.hosts[daemon], command).unwrap();
            assert_eq!(reply.code, 0, "{daemon} rejects `{command}` in its file");
            self.record_executed(daemon, command, &reply);
        }
    }

    /// Returns the cluster as maestro's YAML file describes it.
    pub(crate) fn described_cluster(&self) -> Arc<Cluster> {
        let mut cluster = Arc::clone(&self.cluster);
        if self.samplers == Samplers::Undescribed {
            let described = Arc::make_mut(&mut cluster);
            described.samplers.clear();
            described.plugins.retain(|_, plugin| plugin.stores());
        }
        if self.samplers == Samplers::PartlyDescribed {
            let Cluster { samplers, plugins, .. } = Arc::make_mut(&mut cluster);
            let (name, mut first) = samplers.pop_first().unwrap();
            first.plugins.truncate(1);
            plugins.retain(|key, plugin| plugin.stores() || first.plugins.contains(key));
            *samplers = [(name, first)].into();
        }
        cluster
    }
}
