//! Remembers how the latest waits have ended, so that a retry does not excuse what its first attempt has caused.

use serde::{Deserialize, Serialize};

use super::failure::{Blame, Failure};
use crate::cli::output::errln;
use crate::cli::selection::EtcdTarget;
use crate::config_store::{StateKey, StateKind};

/// Stored in etcd. A configuration is known by its digest, because a retry after a rollback has a new number.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Verdicts {
    passed: Option<String>,
    /// With its number in the history.
    failed: Option<(String, u32, Blame)>,
}

/// The results of earlier waits.
#[derive(Debug, Clone, Copy, Default)]
pub struct Precedent<'a> {
    pub(super) has_passed: bool,
    /// Whether `last_failure` was of the same configuration.
    pub(super) has_failed: bool,
    /// Whether it was of the configuration that was active before the load.
    pub(super) replaces_failed: bool,
    pub(super) last_failure: Option<&'a Blame>,
}

fn key() -> StateKey {
    StateKey { kind: StateKind::Configuration, name: "verdicts".to_owned(), part: None }
}

impl Verdicts {
    pub(super) async fn read(target: &EtcdTarget) -> anyhow::Result<Verdicts> {
        let state = target.store.state(&target.prefix)?.read(StateKind::Configuration).await?;
        Ok(state.entries.get(&key()).and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default())
    }

    /// Returns what is known about the configuration with this digest. `found` is the number of the one that was active.
    pub fn about(&self, digest: &str, found: Option<u32>) -> Precedent<'_> {
        Precedent {
            has_passed: self.passed.as_deref() == Some(digest),
            last_failure: self.failed.as_ref().map(|(.., blame)| blame),
            replaces_failed: self.failed.as_ref().is_some_and(|(_, number, _)| Some(*number) == found),
            has_failed: self.failed.as_ref().is_some_and(|(failed, ..)| failed == digest),
        }
    }

    /// Adds the result of a wait.
    pub fn add(&mut self, digest: String, number: u32, failure: Option<&Failure>) {
        if let Some(failure) = failure {
            self.passed.take_if(|passed| *passed == digest);
            self.failed = Some((digest, number, failure.blame.clone()));
        } else {
            self.failed.take_if(|(failed, ..)| *failed == digest);
            self.passed = Some(digest);
        }
    }

    /// Only warns of an error, which must not hide the result of the wait or prevent a restoration.
    pub(super) async fn write(&self, target: &EtcdTarget) {
        let write = async || -> anyhow::Result<()> {
            let changes = [(key(), Some(serde_json::to_string(self)?))].into();
            Ok(target.store.state(&target.prefix)?.write(&changes, None).await?)
        };
        if let Err(error) = write().await {
            errln!("warning: cannot record the result in etcd, so a retry may have another one: {error:#}");
        }
    }
}
