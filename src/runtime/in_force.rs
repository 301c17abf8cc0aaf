//! Keeps which configuration is in force, for the next maestro: etcd has a note of it, and this machine a copy.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;

use super::checkpoint_writer::ConfigurationNote;
use super::config_copy::ConfigCopy;
use crate::cluster::Cluster;
use crate::store::{EtcdStore, LocalCopies, Snapshot, StateKind, StoreError, Tree, digest, layout};

/// The configuration that was in force last, as it is noted in etcd.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct InForce {
    /// etcd's revision of the configuration.
    revision: i64,
    /// The digest of the configuration. An etcd that was set up anew may have another one at the same revision.
    digest: String,
}

/// The configuration whose place that of `revision` would take; `None` if there is none, or if that of `revision` was in
/// force already. It is the one `at_work`, if this maestro has one. Else it is the one of an earlier maestro, if it can
/// still be found: here, or in etcd, which keeps old revisions for a while.
pub(super) async fn former(
    store: &EtcdStore,
    cluster: &str,
    revision: i64,
    copies: Option<&LocalCopies>,
    at_work: Option<Arc<Cluster>>,
) -> Result<Option<Arc<Cluster>>, StoreError> {
    let state = store.state(cluster)?.read(StateKind::Configuration).await?;
    let noted = state.entries.values().find_map(|text| serde_json::from_str::<InForce>(text).ok());
    if noted.as_ref().is_some_and(|noted| noted.revision == revision) {
        return Ok(None);
    }
    let Some(noted) = noted.filter(|_| at_work.is_none()) else { return Ok(at_work) };
    let is_noted = |tree: &Tree| digest(tree) == noted.digest;
    let tree = match copies.and_then(|copies| copies.read(cluster)).filter(is_noted) {
        Some(copy) => Some(copy),
        None => store.load_former(cluster, noted.revision).await.unwrap_or_default().filter(is_noted),
    };
    Ok(tree.and_then(|tree| layout::read(&tree).ok()).map(Arc::new))
}

/// Keeps each configuration that is sent here, in the background.
pub(super) fn keep(mut copy: ConfigCopy, note: Option<ConfigurationNote>) -> mpsc::UnboundedSender<Snapshot> {
    let (sender, mut snapshots) = mpsc::unbounded_channel::<Snapshot>();
    tokio::spawn(async move {
        loop {
            tokio::select! {
                snapshot = snapshots.recv() => {
                    let Some(Snapshot { tree, revision }) = snapshot else { return };
                    copy.write(Arc::clone(&tree)).await;
                    if let Some(note) = &note
                        && let Ok(digest) = spawn_blocking(move || digest(&tree)).await
                    {
                        note.write(&InForce { revision, digest });
                    }
                }
                tree = copy.retry_due() => copy.write(tree).await,
            }
        }
    });
    sender
}
