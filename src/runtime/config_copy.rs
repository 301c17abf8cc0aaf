//! Keeps a copy of the active configuration in the state directory, and retries until a failed write succeeds.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep_until};

use super::task::result_of;
use crate::config_store::{LocalCopies, Tree};
use crate::report::EventRecorder;
use crate::report::catalog::host::ConfigCopyFailed;
use crate::util::{ExponentialBackoff, Name};

const BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: Duration::from_secs(1), max: Duration::from_secs(10) };

pub(super) struct ConfigCopy {
    /// `None` if maestro has no state directory.
    copies: Option<LocalCopies>,
    cluster: String,
    host: Name,
    recorder: EventRecorder,
    /// Whether the configuration comes from etcd, which determines the reported effect of an outdated local copy.
    uses_etcd: bool,
    /// The configuration that could not be written, and when to retry.
    pending: Option<(Arc<Tree>, Instant)>,
    failures: u32,
}

impl ConfigCopy {
    pub(super) fn new(
        copies: Option<LocalCopies>,
        cluster: String,
        host: Name,
        recorder: EventRecorder,
        uses_etcd: bool,
    ) -> ConfigCopy {
        ConfigCopy { copies, cluster, host, recorder, uses_etcd, pending: None, failures: 0 }
    }

    /// Replaces the local copy of the configuration. A failure is reported until a later write succeeds.
    pub(super) async fn write(&mut self, tree: Arc<Tree>) {
        self.pending = None;
        let Some(copies) = self.copies.clone() else { return };
        let directory = copies.directory().to_owned();
        let cluster = self.cluster.clone();
        let written = Arc::clone(&tree);
        let Ok(outcome) = spawn_blocking(move || copies.write(&cluster, &written)).await else { return };
        match outcome {
            Ok(()) => {
                self.failures = 0;
                self.recorder.clear(ConfigCopyFailed::CODE);
            }
            Err(error) => {
                self.failures = self.failures.saturating_add(1);
                self.pending = Some((tree, Instant::now() + BACKOFF.delay(self.failures)));
                let host = self.host.clone();
                self.recorder.raise(ConfigCopyFailed {
                    directory,
                    host,
                    error: error.to_string(),
                    uses_etcd: self.uses_etcd,
                });
            }
        }
    }

    /// Records when the copied configuration was saved in etcd. A failure also affects the copy, which reports it.
    pub(super) async fn write_revision(&self, revision: i64) {
        let (Some(copies), cluster) = (self.copies.clone(), self.cluster.clone()) else { return };
        let _ = spawn_blocking(move || copies.write_save_revision(&cluster, revision)).await;
    }

    /// Waits until a failed write is due again, and returns what to write. Never resolves while the copy is current.
    pub(super) async fn retry_due(&self) -> Arc<Tree> {
        let retry = self.pending.as_ref().map(async |(tree, due)| {
            sleep_until(*due).await;
            Arc::clone(tree)
        });
        result_of(retry).await
    }
}
