//! Keeps a load from storing a YAML file under the wrong name in etcd.

use std::path::Path;

use anyhow::{anyhow, bail};

use crate::cli::output::errln;
use crate::config::model::Cluster;
use crate::config_store::{EtcdStore, StoreError};
use crate::runtime::read_from_etcd;
use crate::util::printable::shell_quoted;

/// The start of each error that stops a command before it changes anything.
pub(crate) const NOTHING_WRITTEN: &str = "nothing was written";

/// Refuses to create the cluster `name` if etcd has mostly the same daemons under another name: a copy of a file would
/// become a second cluster. If the name comes from `--prefix`, this is only a warning.
pub(crate) async fn check_for_duplicate(
    store: &EtcdStore,
    name: &str,
    cluster: &Cluster,
    yaml: &Path,
    is_name_given: bool,
) -> anyhow::Result<()> {
    let selector = store.selector(None);
    let other_etcd = if selector.is_empty() { "To use another etcd, add --cluster FILE. " } else { "" };
    let duplicate = find_duplicate(store, name, cluster).await.map_err(|error| {
        anyhow!("{NOTHING_WRITTEN}: {error}. {other_etcd}To run without etcd, use `maestro --ldms_config FILE`")
    });
    let Some(duplicate) = duplicate? else { return Ok(()) };
    let found = format!("cluster `{name}` is not in etcd yet, but cluster `{duplicate}` has mostly the same daemons");
    if !is_name_given {
        bail!(
            "{found}, so nothing was written. To load {} into the existing cluster, add --prefix {}. To create a \
             second cluster, add --prefix {}",
            yaml.display(),
            shell_quoted(&duplicate),
            shell_quoted(name)
        );
    }
    errln!("warning: {found}. If you do not need both clusters, remove one with `maestro_ctrl delete NAME{selector}`");
    Ok(())
}

/// Refuses to replace the cluster `prefix` with a file that has the name and the daemons of another cluster in etcd.
pub(crate) async fn check_yaml_is_not_for_another(
    store: &EtcdStore,
    prefix: &str,
    name_of_yaml: &str,
    cluster: &Cluster,
    yaml: &Path,
) -> anyhow::Result<()> {
    if name_of_yaml != prefix
        && has_same_daemons(store, name_of_yaml, cluster).await == Some(true)
        && has_same_daemons(store, prefix, cluster).await == Some(false)
    {
        bail!(
            "{} describes the cluster `{name_of_yaml}`, but --prefix or MAESTRO_PREFIX selects `{prefix}`. To replace \
             `{prefix}` with this file, load a copy that has a different file name",
            yaml.display()
        );
    }
    Ok(())
}

/// Returns another cluster in etcd that has mostly the same daemons, or `None` if a cluster `name` already exists.
///
/// # Errors
/// Returns [`StoreError::Unreachable`] if etcd does not respond. Other etcd errors are ignored.
async fn find_duplicate(store: &EtcdStore, name: &str, cluster: &Cluster) -> Result<Option<String>, StoreError> {
    let others = match store.clusters().await {
        Ok(clusters) if clusters.iter().any(|known| known == name) => return Ok(None),
        Ok(clusters) => clusters,
        Err(error @ StoreError::Unreachable { .. }) => return Err(error),
        // An etcd user may be allowed to see one cluster only.
        Err(_) => return Ok(None),
    };
    for other in others {
        if has_same_daemons(store, &other, cluster).await == Some(true) {
            return Ok(Some(other));
        }
    }
    Ok(None)
}

/// Returns whether the cluster under `prefix` has mostly the same daemons, or `None` if it cannot be read.
async fn has_same_daemons(store: &EtcdStore, prefix: &str, cluster: &Cluster) -> Option<bool> {
    Some(read_from_etcd(store, prefix).await.ok()?.is_mostly_the_same_as(cluster))
}
