//! maestro, and the alternatives that can configure the daemons of a site instead.

use std::path::PathBuf;
use std::sync::Arc;

use maestro::config::model::Cluster;
use maestro::desired::startup::StartupFiles;
use maestro::util::Name;
use serde::{Deserialize, Serialize};

use crate::configuration::{DATA_PORT, as_deployed, data_name};
use crate::harness::world::World;

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) enum Manager {
    Maestro,
    /// The path of the Python maestro's script `maestro`.
    Python(PathBuf),
    /// Static files, in which every two neighbors in a group form a failover pair with ldmsd's default timing.
    Pairs,
    Files,
}

impl Manager {
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Manager::Maestro => "maestro",
            Manager::Python(_) => "python",
            Manager::Pairs => "pairs",
            Manager::Files => "files",
        }
    }

    pub(crate) fn title(&self) -> &'static str {
        match self {
            Manager::Maestro => "maestro",
            Manager::Python(_) => "Python maestro",
            Manager::Pairs => "ldmsd's failover pairs",
            Manager::Files => "Static files",
        }
    }

    /// Returns the cluster as this manager gets it. The alternatives use only the data network, and no relay.
    pub(super) fn cluster(&self, world: &World) -> Cluster {
        let mut cluster = as_deployed(&world.cluster, world.numbering());
        if *self != Manager::Maestro {
            for daemon in cluster.daemons.values_mut() {
                daemon.endpoints.retain(|endpoint| !endpoint.maestro_comm);
                // The Python maestro ignores the host of an endpoint.
                daemon.host = data_name(&daemon.host);
                daemon.endpoints[0].maestro_comm = true;
            }
        }
        cluster
    }

    /// Returns the options that a daemon needs under this manager, and writes the file that they name.
    pub(super) fn prepare_ldmsd(&self, daemon: &Name, world: &World) -> Vec<String> {
        let file = match self {
            Manager::Maestro => return Vec::new(),
            Manager::Python(_) => return vec!["-x".to_owned(), format!("sock:{DATA_PORT}")],
            Manager::Pairs => self.static_file(daemon, world) + &pairing(daemon, world).unwrap_or_default(),
            Manager::Files => self.static_file(daemon, world),
        };
        std::fs::write(format!("{daemon}/ldmsd.conf"), file).unwrap();
        ["-n", daemon, "-c", "ldmsd.conf"].map(str::to_owned).into()
    }

    fn static_file(&self, daemon: &Name, world: &World) -> String {
        StartupFiles::of(&Arc::new(self.cluster(world))).for_version(world.numbering()).file(daemon).unwrap()
    }
}

/// Returns the commands that pair an aggregator with its neighbor, if it has one.
fn pairing(daemon: &Name, world: &World) -> Option<String> {
    let pairs = world.cluster.groups.values().flat_map(|group| group.aggregators.chunks(2));
    let partner = pairs.filter(|pair| pair.contains(daemon)).flatten().find(|member| *member != daemon)?;
    let host = data_name(world.host(partner));
    Some(format!(
        "failover_config host={host} port={DATA_PORT} xprt=sock peer_name={partner} auto_switch=1\nfailover_start\n"
    ))
}
