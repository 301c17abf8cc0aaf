//! Deletes a cluster from etcd.

use std::io;
use std::io::IsTerminal;
use std::process::ExitCode;

use anyhow::bail;
use clap::Args;

use super::Selection;
use super::check::describe_size;
use super::history::describe_origin;
use super::printing::print;
use crate::cli::output::outln;
use crate::cli::selection::{self, EtcdTarget};
use crate::config_store::{EtcdStore, StoreError, layout};
use crate::util::{NameSet, printable};

/// The arguments of `maestro_ctrl delete`.
#[derive(Debug, Clone, Args)]
pub struct DeleteArguments {
    /// The name of the cluster in etcd [default: the value of --prefix, or the only cluster in the etcd of --cluster]
    #[arg(value_name = "CLUSTER")]
    name: Option<String>,

    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,

    /// Delete the cluster even if maestro is running it
    #[arg(long)]
    force: bool,
}

/// Shows a summary of a cluster, and then deletes its configuration, history and runtime state from etcd. The daemons
/// are not changed.
///
/// # Errors
/// The cluster does not exist, maestro is running it, or confirmation is required and there is no terminal.
pub async fn delete(selection: &Selection, arguments: &DeleteArguments) -> anyhow::Result<ExitCode> {
    let mut selection = selection.clone();
    match (&arguments.name, &selection.prefix) {
        (Some(name), Some(prefix)) if name != prefix && !selection.prefix_is_from_environment => {
            bail!("the argument `{name}` and --prefix `{prefix}` name different clusters. Specify only one cluster")
        }
        (Some(name), _) => selection.prefix = Some(name.clone()),
        // A forgotten variable alone must not select a cluster for deletion.
        (None, Some(_)) if selection.prefix_is_from_environment && selection.etcd_file.is_none() => {
            selection.prefix = None;
        }
        (None, _) => {}
    }
    let EtcdTarget { store, prefix, .. } = selection::without_discovery(&selection).await?;
    outln!("{prefix}: {}", describe_stored(&store, &prefix).await?);
    if let Some(newest) = store.editions(&prefix).await?.first() {
        outln!("loaded {}", describe_origin(&newest.origin));
    }
    let hosts: NameSet = store.instances(&prefix).await?.into_iter().map(|instance| instance.host).collect();
    if hosts.is_empty() {
        outln!("no maestro instance is running this cluster");
    } else if arguments.force {
        outln!(
            "maestro is running this cluster on {}, and will continue from its local copy, even after a restart",
            hosts.folded()
        );
    } else {
        bail!(
            "maestro is running this cluster on {}, so nothing was deleted. Stop maestro first, or add --force",
            hosts.folded()
        );
    }
    if !arguments.yes && !confirm_deletion(&prefix)? {
        outln!("nothing was deleted");
        return Ok(ExitCode::FAILURE);
    }
    store.delete(&prefix).await?;
    outln!("deleted {prefix} from etcd. Its daemons keep running with their current configuration");
    Ok(ExitCode::SUCCESS)
}

/// Describes the configuration that etcd stores under `prefix`, even if it is unreadable or incomplete.
async fn describe_stored(store: &EtcdStore, prefix: &str) -> anyhow::Result<String> {
    match store.load(prefix).await {
        Ok(Some(snapshot)) => Ok(match layout::read(&snapshot.tree) {
            Ok(cluster) => describe_size(&cluster),
            Err(error) => format!("unreadable configuration ({error})"),
        }),
        Ok(None) => match store.clusters().await.unwrap_or_default().as_slice() {
            [] => bail!("cluster `{prefix}` is not in etcd"),
            others => bail!("cluster `{prefix}` is not in etcd (available: {})", others.join(", ")),
        },
        Err(StoreError::HalfSaved { .. }) => Ok("incomplete configuration from an interrupted load".to_owned()),
        Err(error) => Err(error.into()),
    }
}

/// Prompts for confirmation at the terminal, and returns whether the user has agreed.
fn confirm_deletion(prefix: &str) -> anyhow::Result<bool> {
    if !io::stdin().is_terminal() {
        bail!("cannot ask for confirmation without a terminal, so nothing was deleted. Add --yes to confirm");
    }
    print(&format!("Delete {} and its history? This cannot be undone [y/N] ", printable(prefix)))?;
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    Ok(["y", "yes"].contains(&answer.trim().to_lowercase().as_str()))
}
