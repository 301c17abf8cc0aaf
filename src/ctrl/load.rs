//! Loads a cluster into etcd, the main job of `maestro_ctrl`.

use tokio::signal::unix::{SignalKind, signal};

use super::Selection;
use super::printing::Bar;
use super::target::{self, EtcdTarget};
use crate::cli;
use crate::cli::output::{errln, outln};
use crate::cluster::{Cluster, DEFAULT_MAX_REMOVED, Removal};
use crate::facts::now_ms;
use crate::notation::words::many;
use crate::store::{Draft, EtcdStore, Origin, SaveTerms, Tree, layout};

/// Reads the YAML of a cluster, and writes to etcd the keys that differ from those under `prefix`; without a prefix,
/// under the name of the file.
///
/// A configuration that removes more than `max_removed` percent of what etcd holds is refused. If the operator has
/// given this number, it also holds for every running maestro.
///
/// # Errors
/// The YAML cannot be read or has errors, it removes too much, it would make a copy of a cluster that etcd has under
/// another name, etcd does not take it, or a signal interrupts. Readers of etcd then still see the former
/// configuration.
pub async fn load(selection: &Selection, max_removed: Option<u8>) -> anyhow::Result<()> {
    let ldms_config = selection.yaml()?;
    let (cluster, yaml) = cli::read_cluster_and_yaml(ldms_config)?;
    let tree = layout::write(&cluster);
    let limit = max_removed.unwrap_or(DEFAULT_MAX_REMOVED);
    let objection = |before: &Cluster| {
        let removal = Removal::between(before, &cluster);
        removal.exceeds(limit).then(|| objection(&removal, limit, LOAD_ALL))
    };
    let path = std::path::absolute(ldms_config).unwrap_or_else(|_| ldms_config.to_owned());
    let origin = Origin { file: Some(path.display().to_string()), ..origin() };
    let draft = Draft { origin, yaml: &yaml, cluster: &cluster };
    let EtcdTarget { store, prefix, .. } = target::for_loading(selection, &cluster).await?;
    save(&store, &prefix, &tree, SaveTerms { objection: Some(&objection), max_removed, draft: Some(&draft) }).await
}

/// Who loads a configuration, and when.
pub(super) fn origin() -> Origin {
    Origin { at_ms: now_ms(), by: Some(cli::operator()), ..Origin::default() }
}

/// How a load may remove more than usual.
pub(super) const LOAD_ALL: &str = "load the file with --max-removed 100";

/// The message for a removal that exceeds the limit, with the `cure` if the removal is intended.
pub(super) fn objection(removal: &Removal, max_removed: u8, cure: &str) -> String {
    format!(
        "this change would remove {removal}, which exceeds the limit of {max_removed}%. If that is intended, {cure}"
    )
}

/// Makes `tree` the configuration under `prefix`, and tells how much that has changed.
///
/// # Errors
/// The terms forbid it, etcd does not take it, or a signal interrupts.
pub(super) async fn save(store: &EtcdStore, prefix: &str, tree: &Tree, terms: SaveTerms<'_>) -> anyhow::Result<()> {
    let (mut interrupt, mut terminate) = (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
    let stop = async {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
    };
    let bar = Bar::new();
    let saving = store.save_on_terms(prefix, tree, terms, |progress| bar.show(&progress), stop);
    let report = bar.shown_if_it_lasts(saving).await?;
    errln!("{prefix}: {} changed, {} added, {} removed", many(report.changed, "key"), report.added, report.removed);
    outln!("LDMS cluster configuration saved to etcd cluster.");
    Ok(())
}
