//! Deletes a cluster from etcd.

use std::io;
use std::io::IsTerminal;
use std::process::ExitCode;

use anyhow::bail;
use clap::Args;

use super::Selection;
use super::check::size;
use super::history::told;
use super::printing::print;
use super::target::{self, EtcdTarget};
use crate::cli::output::outln;
use crate::notation::{NameSet, printable};
use crate::store::{EtcdStore, StoreError, layout};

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

/// Deletes a cluster from etcd, with its history and all that maestro has noted of it, after showing what it is. Its
/// daemons are left as they are.
///
/// # Errors
/// There is no such cluster, a maestro runs it, or nobody is there to be asked.
pub async fn delete(selection: &Selection, arguments: &DeleteArguments) -> anyhow::Result<ExitCode> {
    let mut selection = selection.clone();
    match (&arguments.name, &selection.prefix) {
        (Some(name), Some(prefix)) if name != prefix && !selection.prefix_is_from_environment => {
            bail!("{name} or {prefix}? Name one cluster")
        }
        (Some(name), _) => selection.prefix = Some(name.clone()),
        // A forgotten variable alone must not select a cluster for deletion.
        (None, Some(_)) if selection.prefix_is_from_environment && selection.etcd_file.is_none() => {
            selection.prefix = None;
        }
        (None, _) => {}
    }
    let EtcdTarget { store, prefix, .. } = target::for_discarding(&selection).await?;
    outln!("{prefix}: {}", what_is_there(&store, &prefix).await?);
    if let Some(newest) = store.editions(&prefix).await?.first() {
        outln!("loaded {}", told(&newest.origin));
    }
    let hosts: NameSet = store.instances(&prefix).await?.into_iter().map(|instance| instance.host).collect();
    match hosts.is_empty() {
        true => outln!("no maestro runs it"),
        false if arguments.force => {
            outln!("maestro runs it on {}, and goes on with it, from its copy also after a restart", hosts.folded());
        }
        false => bail!("nothing was deleted: maestro runs it on {}; end that first, or say --force", hosts.folded()),
    }
    if !arguments.yes && !is_meant(&prefix)? {
        outln!("nothing was deleted");
        return Ok(ExitCode::FAILURE);
    }
    store.delete(&prefix).await?;
    outln!("{prefix} is deleted from etcd; its daemons go on as they are");
    Ok(ExitCode::SUCCESS)
}

/// A description of what etcd has of a cluster, even if that is of no use.
async fn what_is_there(store: &EtcdStore, prefix: &str) -> anyhow::Result<String> {
    match store.load(prefix).await {
        Ok(Some(snapshot)) => Ok(match layout::read(&snapshot.tree) {
            Ok(cluster) => size(&cluster),
            Err(error) => format!("a configuration that cannot be read: {error}"),
        }),
        Ok(None) => match store.clusters().await.unwrap_or_default().as_slice() {
            [] => bail!("etcd holds no cluster `{prefix}`"),
            others => bail!("etcd holds no cluster `{prefix}`; it holds {}", others.join(", ")),
        },
        Err(StoreError::HalfSaved { .. }) => Ok("the remains of a load that did not end".to_owned()),
        Err(error) => Err(error.into()),
    }
}

/// Asks the operator at the terminal.
fn is_meant(prefix: &str) -> anyhow::Result<bool> {
    if !io::stdin().is_terminal() {
        bail!("nothing was deleted: say --yes to delete it without being asked");
    }
    print(&format!("Delete {} with its history? This cannot be taken back [y/N] ", printable(prefix)))?;
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    Ok(["y", "yes"].contains(&answer.trim().to_lowercase().as_str()))
}
