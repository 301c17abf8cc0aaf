//! Records the active configuration for the next run of maestro: its revision and digest in etcd, and a copy in the
//! state directory.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use super::checkpoint_writer::ActiveConfigRecorder;
use super::config_copy::ConfigCopy;
use crate::config::model::Cluster;
use crate::config_store::{EtcdStore, LocalCopies, Snapshot, StateKind, StoreError, Tree, digest, layout};

const REVISION_INTERVAL: Duration = Duration::from_secs(1);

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
    // After etcd has gone back, its record is not that of the previous run.
    let Some(recorded) = recorded.filter(|_| !has_gone_back(store)) else {
        return Ok(running_copy.or_else(|| copies?.read_cluster(cluster).map(Arc::new)));
    };
    if recorded.revision == revision {
        return Ok(None);
    }
    if running_copy.is_some() {
        return Ok(running_copy);
    }
    let is_recorded = |tree: &Tree| digest(tree) == recorded.digest;
    let tree = match copies.and_then(|copies| copies.read(cluster)).filter(is_recorded) {
        Some(copy) => Some(copy),
        None => store.load_at_revision(cluster, recorded.revision).await.unwrap_or_default().filter(is_recorded),
    };
    Ok(tree.and_then(|tree| layout::read(&tree).ok()).map(Arc::new))
}

pub(super) fn has_gone_back(store: &EtcdStore) -> bool {
    store.timeline().position().rewinds > 0
}

/// Keeps the revision of etcd in the state directory, so that the next run notices if etcd has gone back.
pub(super) async fn record_revisions(store: EtcdStore, copies: LocalCopies, cluster: String) {
    let mut recorded = 0;
    loop {
        sleep(REVISION_INTERVAL).await;
        let revision = store.timeline().position().revision;
        if revision != recorded {
            let (copies, cluster) = (copies.clone(), cluster.clone());
            if let Ok(Ok(())) = spawn_blocking(move || copies.write_revision(&cluster, revision)).await {
                recorded = revision;
            }
        }
    }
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
                    copy.write_revision(revision).await;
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
