//! The settings that select a cluster: flags, environment variables, and the maestro processes of this host.
//!
//! A flag overrides its own variable. Discovery fills in only what neither gives. [`selection`](super) checks that
//! the result is one cluster.

use std::ffi::OsStr;
use std::fmt;
use std::path::{Path, PathBuf};

use anyhow::Context;

use super::finder::{Finder, Route};
use crate::util::printable::shell_quoted;

#[derive(Debug, Clone, Default)]
pub struct Selection {
    /// `--ldms_config`: the cluster YAML.
    pub ldms_config: Option<PathBuf>,
    /// `--cluster` or `MAESTRO_CLUSTER`: the file that lists the etcd members.
    pub etcd_file: Option<PathBuf>,
    /// `--prefix` or `MAESTRO_PREFIX`: the name of the cluster in etcd.
    pub prefix: Option<String>,
    pub prefix_is_from_environment: bool,
    /// `--address` or `MAESTRO_ADDRESS`: where maestro listens.
    pub address: Option<String>,
    /// The clusters that maestro runs on this host.
    pub local: Vec<LocalCluster>,
    /// Whether another user's maestro, which must not be selected, may be listening at the default address.
    pub avoids_default_address: bool,
}

/// A cluster that maestro runs on this host.
#[derive(Debug, Clone)]
pub struct LocalCluster {
    pub source: LocalSource,
    /// Where its maestro instances on this host listen. Empty with `--listen off`.
    pub addresses: Vec<String>,
}

/// The options from which a local maestro gets its configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LocalSource {
    File(PathBuf),
    Etcd { etcd_file: Option<PathBuf>, prefix: Option<String> },
}

/// Discovery finds several clusters, and no setting chooses between them.
#[derive(Debug, thiserror::Error)]
pub(crate) struct SeveralClusters(pub(crate) Vec<LocalCluster>);

impl fmt::Display for SeveralClusters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("maestro is running several clusters on this host. Select a cluster with these options:")?;
        self.0.iter().try_for_each(|local| write!(f, "\n  {local}"))
    }
}

impl Selection {
    pub(crate) fn yaml(&self) -> anyhow::Result<&Path> {
        self.ldms_config.as_deref().context("a YAML file is required")
    }

    /// Returns the cluster name for a load without `--prefix`: the name of the YAML file, without the extension.
    pub(crate) fn name_of_yaml(&self) -> Option<&str> {
        self.ldms_config.as_deref()?.file_stem().and_then(OsStr::to_str)
    }

    /// Returns the settings as options, each after a space.
    pub(crate) fn options(&self) -> String {
        let path = |path: &Option<PathBuf>| path.as_ref().map(|path| path.display().to_string());
        let values = [path(&self.ldms_config), path(&self.etcd_file), self.prefix.clone(), self.address.clone()];
        let options = ["ldms_config", "cluster", "prefix", "address"].into_iter().zip(values);
        options.filter_map(|(name, value)| Some(format!(" --{name} {}", shell_quoted(value?)))).collect()
    }

    /// Returns whether a flag or variable specifies that the cluster is in etcd.
    pub(crate) fn specifies_etcd(&self) -> bool {
        self.etcd_file.is_some() || self.prefix.is_some()
    }

    /// Returns the local cluster that the settings select, if they leave the choice to discovery.
    pub(crate) fn discovered(&self) -> Result<Option<&LocalCluster>, SeveralClusters> {
        if let Some(address) = &self.address {
            return Ok(self.local.iter().find(|local| local.addresses.contains(address)));
        }
        if self.specifies_etcd() {
            return Ok(None);
        }
        let mut candidates: Vec<&LocalCluster> = self.local.iter().filter(|local| self.yaml_matches(local)).collect();
        if candidates.is_empty() {
            candidates = self.local.iter().collect();
        }
        match candidates[..] {
            [] => Ok(None),
            [only] => Ok(Some(only)),
            _ => Err(SeveralClusters(candidates.into_iter().cloned().collect())),
        }
    }

    /// Returns whether `--ldms_config` is the file that a local maestro reads, or has the name of its cluster in etcd.
    pub(crate) fn yaml_matches(&self, local: &LocalCluster) -> bool {
        let Some(yaml) = &self.ldms_config else { return false };
        match &local.source {
            LocalSource::File(path) => yaml.canonicalize().is_ok_and(|yaml| Some(yaml) == path.canonicalize().ok()),
            LocalSource::Etcd { prefix, .. } => prefix.is_some() && prefix.as_deref() == self.name_of_yaml(),
        }
    }

    /// Returns the [`Finder`] for a read-only command. With several local clusters, it tries the default address.
    pub(crate) fn finder(&self) -> Finder {
        self.finder_with(self.discovered().ok().flatten())
    }

    /// Returns a finder for these settings, with missing values taken from `local`.
    pub(crate) fn finder_with(&self, local: Option<&LocalCluster>) -> Finder {
        let mut finder = Finder {
            route: Route::Search,
            etcd_file: self.etcd_file.clone(),
            prefix: self.prefix.clone(),
            avoids_default_address: self.avoids_default_address,
        };
        match local {
            Some(LocalCluster { source: LocalSource::File(_), addresses }) => {
                finder.route = Route::LocalFile(addresses.clone());
            }
            Some(LocalCluster { source: LocalSource::Etcd { etcd_file, prefix }, addresses }) => {
                finder.route = Route::LocalEtcd(addresses.clone());
                finder.etcd_file = finder.etcd_file.or_else(|| etcd_file.clone());
                finder.prefix = finder.prefix.or_else(|| prefix.clone());
            }
            None => {}
        }
        if let Some(address) = &self.address {
            finder.route = Route::Address(address.clone());
        }
        finder
    }
}

/// Formats the options of `maestro_ctrl` that select the cluster.
impl fmt::Display for LocalCluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut options = Vec::new();
        match &self.source {
            LocalSource::File(path) => options.push(format!("--ldms_config {}", shell_quoted(path.display()))),
            LocalSource::Etcd { etcd_file, prefix } => {
                options.extend(etcd_file.iter().map(|path| format!("--cluster {}", shell_quoted(path.display()))));
                options.extend(prefix.iter().map(|prefix| format!("--prefix {}", shell_quoted(prefix))));
            }
        }
        options.extend(self.addresses.first().map(|address| format!("--address {}", shell_quoted(address))));
        f.write_str(&options.join(" "))
    }
}
