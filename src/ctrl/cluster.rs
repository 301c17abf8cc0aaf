//! Finds out which cluster an action works on, and reads it from a YAML file or from etcd.

use std::collections::HashSet;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow, bail};

use crate::cli;
use crate::cli::output::errln;
use crate::cluster::{Cluster, Daemon};
use crate::runtime::{WITHOUT_ETCD, cluster_name, read_from_etcd};
use crate::status::Status;
use crate::store::{EtcdStore, StoreError, layout};

/// Which cluster is meant, as the command line says it.
#[derive(Debug, Clone, Default)]
pub struct Meant {
    /// The YAML of the cluster.
    pub ldms_config: Option<PathBuf>,
    /// The file that names the members of etcd.
    pub cluster: Option<PathBuf>,
    /// The name of the cluster in etcd.
    pub prefix: Option<String>,
    /// Where its maestro listens, `HOST:PORT`.
    pub address: Option<String>,
    /// Where the maestro of this machine listens, if nobody has said which one is meant.
    pub here: Option<String>,
}

impl Meant {
    pub(super) fn store(&self) -> anyhow::Result<EtcdStore> {
        Ok(EtcdStore::new(&cli::etcd_file(self.cluster.as_deref())?.0)?)
    }

    /// Reads the cluster from its YAML or, where none is given, from etcd.
    pub(super) async fn read(&self) -> anyhow::Result<Cluster> {
        match &self.ldms_config {
            Some(path) => cli::read_cluster(path),
            None => Ok(self.read_from_etcd(&self.store()?).await?.1),
        }
    }

    /// The name of the cluster that is to lose something. One that nobody has named is not guessed.
    ///
    /// # Errors
    /// Neither the cluster nor its etcd was named, or etcd does not answer.
    pub(super) async fn name_said(&self, store: &EtcdStore) -> anyhow::Result<String> {
        if self.prefix.is_none() && self.cluster.is_none() {
            let there = store.clusters().await?;
            let names = if there.is_empty() { "none".to_owned() } else { there.join(", ") };
            bail!("nothing was done: say which cluster with --prefix NAME; the etcd of this machine holds {names}");
        }
        cluster_name(store, self.prefix.clone()).await
    }

    /// Does `work` that needs etcd. If etcd is not where it was looked for, the error says how to find it.
    pub async fn with_etcd<T>(&self, work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
        let error = match work.await {
            Err(error) if matches!(error.downcast_ref(), Some(StoreError::Unreachable { .. })) => error,
            done => return done,
        };
        let at_hand = self.at_hand::<Status>("/status").await;
        match at_hand.map(|answer| answer.said).filter(|status| status.configuration.copy.is_some()) {
            Some(status) => bail!(
                "this needs etcd, and maestro works with {} here: the file is its configuration, and what keeps former \
                 versions of it, such as git, has its history",
                status.cluster
            ),
            None => match &self.cluster {
                Some(cluster) if self.here.is_some() => {
                    let prefix = self.prefix.as_ref().map(|prefix| format!(" --prefix {prefix}")).unwrap_or_default();
                    let uses = format!("the maestro of this machine uses --cluster {}{prefix}", cluster.display());
                    Err(anyhow!("{error:#}; {uses}"))
                }
                _ => Err(error),
            },
        }
    }

    /// The name of the cluster in etcd, and what etcd holds.
    pub(super) async fn read_from_etcd(&self, store: &EtcdStore) -> anyhow::Result<(String, Cluster)> {
        read_from_etcd(store, self.prefix.clone()).await
    }

    pub(super) fn yaml(&self) -> anyhow::Result<&Path> {
        self.ldms_config.as_deref().context("--ldms_config FILE is missing")
    }
}

/// The name of the cluster in etcd that a file is for: `prefix`, else the name of the file.
///
/// # Errors
/// etcd does not answer. Or only the file gives the name, and etcd has mostly the same daemons under another name: a
/// copy of a file would silently become a second cluster.
pub(super) async fn name_for(
    store: &EtcdStore,
    ldms_config: &Path,
    cluster: &Cluster,
    prefix: Option<&str>,
) -> anyhow::Result<String> {
    let name = match prefix {
        Some(prefix) => prefix,
        None => ldms_config
            .file_stem()
            .and_then(OsStr::to_str)
            .context("the file's name cannot name a cluster: give one with --prefix NAME")?,
    };
    let twin = twin(store, name, cluster).await.map_err(|error| match error {
        StoreError::Unreachable { .. } => anyhow!("{error}; nothing was written; {WITHOUT_ETCD}"),
        other => other.into(),
    });
    if let Some(twin) = twin? {
        let found = format!("etcd has no cluster `{name}`, but `{twin}` with mostly the same daemons");
        if prefix.is_none() {
            bail!(
                "nothing was written: {found}; say --prefix {twin} if {} is for that cluster, or --prefix {name} if it \
                 is for another one",
                ldms_config.display()
            );
        }
        errln!("warning: {found}: if you need only one of them, `maestro_ctrl delete NAME` deletes the other");
    }
    Ok(name.to_owned())
}

/// The cluster in etcd that has mostly the same daemons, if there is none of this name.
async fn twin(store: &EtcdStore, name: &str, cluster: &Cluster) -> Result<Option<String>, StoreError> {
    let others = match store.clusters().await {
        Ok(clusters) if clusters.iter().any(|known| known == name) => return Ok(None),
        Ok(clusters) => clusters,
        Err(error @ StoreError::Unreachable { .. }) => return Err(error),
        // A user of etcd may be allowed to see one cluster only.
        Err(_) => return Ok(None),
    };
    for other in others {
        let Ok(Some(snapshot)) = store.load(&other).await else { continue };
        if layout::read(&snapshot.tree).is_ok_and(|other| are_mostly_the_same(cluster, &other)) {
            return Ok(Some(other));
        }
    }
    Ok(None)
}

/// Whether more than half of the daemons of the smaller cluster are in the other one. They are known by their
/// addresses: a copy may have other names.
fn are_mostly_the_same(one: &Cluster, other: &Cluster) -> bool {
    let known: HashSet<(&str, u16)> = other.daemons.values().flat_map(addresses).collect();
    let shared =
        one.daemons.values().filter(|daemon| addresses(daemon).any(|address| known.contains(&address))).count();
    2 * shared > one.daemons.len().min(other.daemons.len())
}

fn addresses(daemon: &Daemon) -> impl Iterator<Item = (&str, u16)> {
    daemon.endpoints.iter().map(|endpoint| (daemon.host_of(endpoint), endpoint.port))
}
