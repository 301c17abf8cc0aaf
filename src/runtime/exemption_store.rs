//! Reads and atomically updates the drains and pauses of a cluster, in etcd or in the state directory.

use std::time::{Duration, SystemTime};

use anyhow::{Context, bail};
use serde::{Deserialize, Serialize};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};
use tracing::debug;

use crate::config::model::ExemptionMap;
use crate::config_store::{
    EtcdStore, ExemptionChanges, ExemptionFile, FencingToken, LocalCopies, StateKey, StateKind, StateStore, StoreError,
    read_exemptions, write_exemptions,
};
use crate::util::ExponentialBackoff;

/// How many commands `history` keeps: enough for one command per node of several racks.
const HISTORY_LENGTH: usize = 1_000;

/// The longest wait before an update is retried because another command changed etcd first.
const CONFLICT_BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: Duration::from_millis(20), max: Duration::from_secs(2) };

/// How long an update of drains or pauses is retried while other commands keep changing them.
const CONFLICT_TIMEOUT: Duration = Duration::from_mins(2);

/// A `drain`, `undrain`, `pause` or `resume` command in the history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryEntry {
    /// In milliseconds since the epoch.
    pub at_ms: u64,
    pub by: String,
    pub what: String,
}

/// Where the drains and pauses of a cluster are stored.
#[derive(Debug, Clone)]
pub(crate) enum ExemptionStore {
    Etcd {
        store: EtcdStore,
        prefix: String,
    },
    /// The state directory of a maestro without etcd.
    Files {
        copies: LocalCopies,
        cluster: String,
    },
}

/// The changes for [`ExemptionStore::update`] to write.
#[derive(Debug, Default)]
pub struct Update {
    pub changes: ExemptionChanges,
    /// The entry for `maestro_ctrl history`, which only etcd has.
    pub command: Option<HistoryEntry>,
    /// Whether the decision depends on the drains or pauses of daemons that are not in `changes`.
    pub depends_on_others: bool,
    /// The registration of the maestro instance, if the write requires it.
    pub token: Option<FencingToken>,
}

impl ExemptionStore {
    /// Returns all drains or all pauses, including expired ones.
    ///
    /// # Errors
    /// [`StoreError`] or [`UnreadableFile`](crate::config_store::UnreadableFile).
    pub(crate) async fn read(&self, kind: StateKind) -> anyhow::Result<ExemptionMap> {
        match self {
            ExemptionStore::Etcd { store, prefix } => Ok(read_exemptions(&store.state(prefix)?.read(kind).await?)),
            ExemptionStore::Files { copies, cluster } => {
                let file = ExemptionFile::of(copies, cluster, kind);
                Ok(spawn_blocking(move || file.read()).await??)
            }
        }
    }

    /// Writes the changes that `decide` derives from the stored entries, provided that no other process changes those
    /// entries in between. After a conflict, `decide` is called again with the newer entries.
    ///
    /// # Errors
    /// The error of `decide`, [`UnreadableFile`](crate::config_store::UnreadableFile), or etcd or the state directory
    /// rejects the write.
    pub(crate) async fn update(
        &self,
        kind: StateKind,
        decide: impl FnMut(&ExemptionMap) -> anyhow::Result<Update>,
    ) -> anyhow::Result<()> {
        match self {
            ExemptionStore::Etcd { store, prefix } => update_etcd(store.state(prefix)?, kind, decide).await,
            ExemptionStore::Files { copies, cluster } => {
                update_file(ExemptionFile::of(copies, cluster, kind), decide).await
            }
        }
    }
}

async fn update_file(
    file: ExemptionFile,
    mut decide: impl FnMut(&ExemptionMap) -> anyhow::Result<Update>,
) -> anyhow::Result<()> {
    let cannot_write = format!("cannot write {}", file.path().display());
    let locked = file.clone();
    let lock_and_read = spawn_blocking(move || locked.lock().map(|lock| (lock, locked.read())));
    let (lock, entries) = lock_and_read.await?.context(cannot_write.clone())?;
    let mut entries = entries?;
    let Update { changes, .. } = decide(&entries)?;
    if changes.is_empty() {
        return Ok(());
    }
    for (daemon, exemption) in changes {
        match exemption {
            Some(exemption) => entries.insert(daemon, exemption),
            None => entries.remove(&daemon),
        };
    }
    let write = spawn_blocking(move || {
        let _held = lock;
        file.write(&entries)
    });
    write.await?.context(cannot_write)
}

async fn update_etcd(
    mut state: StateStore,
    kind: StateKind,
    mut decide: impl FnMut(&ExemptionMap) -> anyhow::Result<Update>,
) -> anyhow::Result<()> {
    // The time orders the history. The random part keeps commands of the same millisecond apart, and makes a retry
    // overwrite its own entry.
    let name = format!("{}-{:016x}", humantime::format_rfc3339_millis(SystemTime::now()), rand::random::<u64>());
    let history_key = StateKey { kind: StateKind::Commands, name, part: None };
    let deadline = Instant::now() + CONFLICT_TIMEOUT;
    let mut conflicts = 0;
    while Instant::now() < deadline {
        let stored = state.read(kind).await?;
        let Update { changes, command, depends_on_others, token } = decide(&read_exemptions(&stored))?;
        let mut changes = write_exemptions(kind, &changes);
        if let Some(command) = &command {
            changes.insert(history_key.clone(), Some(serde_json::to_string(command)?));
        }
        if state
            .write_if_unchanged(&changes, stored.revision, depends_on_others.then_some(kind), token.as_ref())
            .await?
        {
            if command.is_some()
                && let Err(error) = state.keep_last(StateKind::Commands, HISTORY_LENGTH).await
            {
                debug!("old commands stay in the history: {error}");
            }
            return Ok(());
        }
        conflicts += 1;
        sleep(rand::random_range(Duration::ZERO..=CONFLICT_BACKOFF.delay(conflicts))).await;
    }
    bail!("other commands kept changing drains or pauses for {} s. Run this command again", CONFLICT_TIMEOUT.as_secs())
}

/// Returns the commands in the history of a cluster, oldest first.
///
/// # Errors
/// etcd cannot be read.
pub(crate) async fn read_command_history(store: &EtcdStore, prefix: &str) -> Result<Vec<HistoryEntry>, StoreError> {
    let known = store.state(prefix)?.read(StateKind::Commands).await?.entries;
    Ok(known.values().filter_map(|text| serde_json::from_str(text).ok()).collect())
}
