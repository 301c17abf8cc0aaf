//! The `/identity` route: which cluster a maestro instance runs, and where it reads its drains and its configuration.
//!
//! Names and paths are ambiguous: two etcd clusters may hold the same prefix, and a path can refer to different files
//! inside and outside a container. `maestro_ctrl` compares the identity with its own view before it writes.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::config_store::{EtcdStore, machine_id, process_id};

/// Where a maestro instance reads its configuration.
#[derive(Debug, Clone)]
pub enum ConfigSource {
    Etcd(EtcdStore),
    /// A YAML file. `copy` is the path of its copy in the state directory, if maestro has a state directory.
    File {
        copy: Option<PathBuf>,
    },
}

/// The response of `/identity`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The prefix of the cluster in etcd, or the path of its YAML file. Empty until etcd has named the cluster.
    pub cluster: String,
    /// The name of this maestro instance: its host, or its entry in `maestro_members`.
    pub instance: String,
    pub machine_id: String,
    /// Identifies this instance among those that are registered in etcd.
    pub process_id: String,
    /// `HOST:PORT` of each etcd member. Empty without etcd.
    pub etcd_members: Vec<String>,
    /// Without etcd, the path of the copy of the configuration in the state directory.
    pub copy: Option<String>,
    /// Identifies the directory that holds `copy`, if that directory exists.
    pub directory_id: Option<String>,
}

impl Identity {
    /// Returns the identity of this process. Blocks while the state directory does not respond.
    pub(super) fn own(cluster: String, instance: String, source: &ConfigSource) -> Identity {
        let identity =
            Identity { cluster, instance, machine_id: machine_id(), process_id: process_id(), ..Identity::default() };
        match source {
            ConfigSource::Etcd(store) => Identity { etcd_members: store.endpoints(), ..identity },
            ConfigSource::File { copy } => Identity {
                copy: copy.as_ref().map(|copy| copy.display().to_string()),
                directory_id: copy
                    .as_deref()
                    .and_then(Path::parent)
                    .and_then(|directory| directory_id(&identity.machine_id, directory)),
                ..identity
            },
        }
    }

    /// Returns whether `directory`, as this process sees it, is the state directory of the instance. The boot ID is not
    /// compared, because a sandbox in a system container sees another one than the container's other processes.
    pub(crate) fn has_state_directory(&self, directory: &Path) -> bool {
        self.directory_id.is_none() || self.directory_id == directory_id(&self.machine_id, directory)
    }
}

/// Returns a value that identifies a directory of a machine, or `None` if the directory does not exist.
fn directory_id(machine_id: &str, directory: &Path) -> Option<String> {
    let metadata = fs::metadata(directory).ok()?;
    Some(format!("{machine_id}-{}-{}", metadata.dev(), metadata.ino()))
}
