//! Chooses the local maestro into whose etcd a YAML file is loaded.

use anyhow::bail;

use super::discovered;
use super::running::RunningMaestro;
use super::settings::{LocalCluster, LocalSource, Selection, SeveralClusters};
use crate::util::printable::shell_quoted;

/// The cluster that a load replaces or creates.
pub(super) struct Destination {
    /// The local maestro whose etcd the load uses.
    pub(super) local: Option<LocalCluster>,
    pub(super) prefix: String,
    /// Whether that maestro was chosen because it is waiting for its first configuration.
    pub(super) is_waiting: bool,
}

/// Chooses the maestro at the given address, or else the one that runs `prefix`, or else this host's only maestro if
/// that is waiting for a configuration.
pub(super) async fn choose(selection: &Selection, prefix: &str) -> anyhow::Result<Destination> {
    let of = |local| Destination { local, prefix: prefix.to_owned(), is_waiting: false };
    if selection.address.is_some() || selection.specifies_etcd() {
        return Ok(of(selection.discovered()?.cloned()));
    }
    let mut matching = Vec::new();
    let mut waiting = None;
    for local in &selection.local {
        let running = match local.source {
            LocalSource::Etcd { .. } => RunningMaestro::find(&selection.finder_with(Some(local))).await.ok(),
            LocalSource::File(_) => None,
        };
        let runs = running.as_ref().and_then(RunningMaestro::cluster);
        if let Some(running) = running
            && running.awaits_load().await
        {
            let prefix = runs.unwrap_or_else(|| prefix.to_owned());
            waiting = Some(Destination { local: Some(local.clone()), prefix, is_waiting: true });
        } else if selection.yaml_matches(local) || runs.as_deref() == Some(prefix) {
            matching.push(local.clone());
        }
    }
    if let Some(waiting) = waiting.filter(|_| matching.is_empty()) {
        if selection.local.len() > 1 {
            return Err(SeveralClusters(selection.local.clone()).into());
        }
        return Ok(waiting);
    }
    match discovered(&Selection { local: matching, ..Selection::default() }).await? {
        Some(LocalCluster { source: LocalSource::File(path), .. }) => bail!(
            "maestro reads {} directly and does not use etcd, so it needs no load. To load the file into etcd anyway, \
             add --prefix {}",
            path.display(),
            shell_quoted(prefix)
        ),
        local => Ok(of(local)),
    }
}
