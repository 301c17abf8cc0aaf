//! `dump`: prints the cluster that etcd holds as YAML.

use super::printing::{print, warn_of_secrets};
use super::{Selection, target};

use crate::spec;

/// Prints a cluster as YAML. Loading it again changes no key. If there are secrets in it, standard error says so.
///
/// # Errors
/// The cluster cannot be read, or standard output takes nothing.
pub async fn dump(selection: &Selection) -> anyhow::Result<()> {
    let yaml = spec::write(&target::for_reading(selection).await?.read().await?);
    warn_of_secrets(&yaml);
    print(&yaml)?;
    Ok(())
}
