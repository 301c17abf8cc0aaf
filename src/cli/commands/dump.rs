//! `dump`: prints the cluster that etcd holds as YAML.

use super::Selection;
use super::printing::{print, warn_if_has_secrets};
use crate::cli::target;
use crate::config::parse;
use crate::runtime::read_from_keys;

/// Prints a cluster as YAML that can be loaded again without changing any key. Warns if the YAML contains secrets.
///
/// # Errors
/// The cluster cannot be read, or standard output cannot be written.
pub async fn dump(selection: &Selection) -> anyhow::Result<()> {
    let target = target::for_reading(selection).await?;
    let yaml = parse::write(&read_from_keys(&target.store, &target.prefix).await?);
    warn_if_has_secrets(&yaml);
    print(&yaml)?;
    Ok(())
}
