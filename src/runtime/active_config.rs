//! Records the active configuration for the next run of maestro: its revision and digest in etcd, and a copy in the
//! state directory.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;

use super::checkpoint_writer::ActiveConfigRecorder;
use super::config_copy::ConfigCopy;
use crate::config::model::Cluster;
use crate::config_store::{EtcdStore, LocalCopies, Snapshot, StateKind, StoreError, Tree, digest, layout};

/// The record in etcd that identifies the last active configuration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ActiveConfig {
    /// etcd's revision of the configuration.
    revision: i64,
    /// The digest of the configuration. A re-created etcd cluster may hold another configuration at the same revision.
    digest: String,
}

/// Returns the configuration that the one at `revision` would replace, or `None` if there is none or `revision` was
/// already active.
///
/// If maestro has started from the local copy `running_copy`, that copy is the result. Otherwise the result is the
/// configuration of the previous run, if the state directory or the revision history of etcd still has it.
pub(super) async fn previous_configuration(
    store: &EtcdStore,
    cluster: &str,
    revision: i64,
    copies: Option<&LocalCopies>,
    running_copy: Option<Arc<Cluster>>,
) -> Result<Option<Arc<Cluster>>, StoreError> {
    let state = store.state(cluster)?.read(StateKind::Configuration).await?;
    let recorded = state.entries.values().find_map(|text| serde_json::from_str::<ActiveConfig>(text).ok());
    if recorded.as_ref().is_some_and(|recorded| recorded.revision == revision) {
        return Ok(None);
    }
    let (Some(recorded), None) = (recorded, &running_copy) else { return Ok(running_copy) };
    let is_recorded = |tree: &Tree| digest(tree) == recorded.digest;
    let tree = match copies.and_then(|copies| copies.read(cluster)).filter(is_recorded) {
        Some(copy) => Some(copy),
        None => store.load_at_revision(cluster, recorded.revision).await.unwrap_or_default().filter(is_recorded),
    };
    Ok(tree.and_then(|tree| layout::read(&tree).ok()).map(Arc::new))
}

/// Spawns a task that records each configuration sent to the returned channel.
pub(super) fn spawn_recorder(
    mut copy: ConfigCopy,
    recorder: Option<ActiveConfigRecorder>,
) -> mpsc::UnboundedSender<Snapshot> {
    let (sender, mut snapshots) = mpsc::unbounded_channel::<Snapshot>();
    tokio::spawn(async move {
        loop {
            tokio::select! {
                snapshot = snapshots.recv() => {
                    let Some(Snapshot { tree, revision }) = snapshot else { return };
                    copy.write(Arc::clone(&tree)).await;
                    if let Some(recorder) = &recorder
                        && let Ok(digest) = spawn_blocking(move || digest(&tree)).await
                    {
                        recorder.write(&ActiveConfig { revision, digest });
                    }
                }
                tree = copy.retry_due() => copy.write(tree).await,
            }
        }
    });
    sender
}
