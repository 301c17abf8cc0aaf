//! `dump`: prints the cluster that etcd holds as YAML, or the stored file of a configuration.

use anyhow::Context;
use clap::Args;

use super::Selection;
use super::history::{editions, select_edition};
use super::printing::{print, warn_if_has_secrets};
use crate::cli::selection;
use crate::config::parse;
use crate::runtime::read_from_keys;

/// The arguments of `maestro_ctrl dump`.
#[derive(Debug, Clone, Args)]
pub struct DumpArguments {
    /// Print the file that was loaded as this configuration of `maestro_ctrl history`, with its comments
    #[arg(value_name = "N")]
    number: Option<u32>,
}

/// Prints a stored file, or the cluster as YAML that can be loaded again without changing any key. Warns if the YAML
/// contains secrets.
///
/// # Errors
/// The cluster or the file cannot be read, or standard output cannot be written.
pub async fn dump(selection: &Selection, arguments: &DumpArguments) -> anyhow::Result<()> {
    let target = selection::for_reading(selection).await?;
    let yaml = match arguments.number {
        Some(number) => {
            select_edition(&editions(&target).await?, Some(number))?;
            target.store.yaml(&target.prefix, number).await?.with_context(|| {
                format!("etcd does not have the file of configuration {number}. Without a number, `dump` prints the active one")
            })?
        }
        None => parse::write(&read_from_keys(&target.store, &target.prefix).await?),
    };
    warn_if_has_secrets(&yaml);
    print(&yaml)?;
    Ok(())
}
