//! Keeps a copy of the active configuration in the state directory, and retries until a failed write succeeds.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep_until};

use super::task::result_of;
use crate::facts::{Condition, Facts};
use crate::notation::{ExponentialBackoff, Name};
use crate::store::{LocalCopies, Tree};

const NO_COPY: &str = "no copy of the configuration";

const BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: Duration::from_secs(1), max: Duration::from_secs(10) };

pub(super) struct ConfigCopy {
    /// `None` if maestro has no state directory.
    copies: Option<LocalCopies>,
    cluster: String,
    host: Name,
    facts: Facts,
    /// What fails while the copy is out of date, for the warning.
    effect: &'static str,
    /// The configuration that could not be written, and when to retry.
    pending: Option<(Arc<Tree>, Instant)>,
    failures: u32,
}

impl ConfigCopy {
    pub(super) fn new(
        copies: Option<LocalCopies>,
        cluster: String,
        host: Name,
        facts: Facts,
        effect: &'static str,
    ) -> ConfigCopy {
        ConfigCopy { copies, cluster, host, facts, effect, pending: None, failures: 0 }
    }

    /// Replaces the copy. A failure is reported until a later write succeeds.
    pub(super) async fn write(&mut self, tree: Arc<Tree>) {
        self.pending = None;
        let Some(copies) = self.copies.clone() else { return };
        let place = format!("in {} on {}", copies.directory().display(), self.host);
        let cluster = self.cluster.clone();
        let written = Arc::clone(&tree);
        let Ok(outcome) = spawn_blocking(move || copies.write(&cluster, &written)).await else { return };
        match outcome {
            Ok(()) => {
                self.failures = 0;
                self.facts.end(NO_COPY, format!("a copy of the configuration is kept {place} again"));
            }
            Err(error) => {
                self.failures = self.failures.saturating_add(1);
                self.pending = Some((tree, Instant::now() + BACKOFF.delay(self.failures)));
                let what = format!("cannot keep a copy of the configuration {place}");
                let advice = format!(
                    "{error}; {}. maestro retries; make the directory writable, or name another one with --state-dir",
                    self.effect
                );
                self.facts.begin(NO_COPY, Condition::advisory(what).advice(advice));
            }
        }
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
