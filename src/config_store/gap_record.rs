//! Keeps the record of gaps ([`crate::report::completeness`]) in etcd, or in the state directory.
//!
//! Each process writes only its own pages, so no write needs a lease, and nothing else waits for one.

use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::{fs, io};

use tokio::task::spawn_blocking;

use super::{EtcdStore, LocalCopies, StateKey, StateKind};
use crate::report::completeness::record::expired;
use crate::report::completeness::{Journal, Pages};

/// Where the pages are, and the name of the cluster there.
#[derive(Debug, Clone)]
pub(crate) enum GapStore {
    Etcd(EtcdStore, String),
    Directory(LocalCopies, String),
}

impl GapStore {
    pub(crate) async fn read(&self) -> anyhow::Result<Pages> {
        match self.clone() {
            GapStore::Etcd(store, prefix) => {
                let state = store.state(&prefix)?.read(StateKind::Gaps).await?;
                Ok(state.entries.into_iter().map(|(key, text)| (key.name, text)).collect())
            }
            GapStore::Directory(copies, cluster) => {
                Ok(spawn_blocking(move || read_directory(&copies, &cluster)).await??)
            }
        }
    }

    /// A page without a text is deleted.
    async fn write(&self, changes: Vec<(String, Option<String>)>) -> anyhow::Result<()> {
        match self.clone() {
            GapStore::Etcd(store, prefix) => {
                let key = |name| StateKey { kind: StateKind::Gaps, name, part: None };
                let changes = changes.into_iter().map(|(name, text)| (key(name), text)).collect();
                Ok(store.state(&prefix)?.write(&changes, None).await?)
            }
            GapStore::Directory(copies, cluster) => {
                let write = move |(name, text): (String, Option<String>)| {
                    let path = copies.gaps_path(&cluster).join(name);
                    text.map_or_else(|| fs::remove_file(&path), |text| copies.replace(&path, text.as_bytes()))
                };
                Ok(spawn_blocking(move || changes.into_iter().try_for_each(write)).await??)
            }
        }
    }
}

/// Skips a page that has been deleted meanwhile, or is damaged.
fn read_directory(copies: &LocalCopies, cluster: &str) -> io::Result<Pages> {
    let files = match fs::read_dir(copies.gaps_path(cluster)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Pages::new()),
        files => files?.flatten(),
    };
    Ok(files
        .filter_map(|file| Some((file.file_name().into_string().ok()?, fs::read_to_string(file.path()).ok()?)))
        .collect())
}

/// The journal of this process, and the place of the whole record. Without a place, the journal is all there is.
#[derive(Debug)]
pub(crate) struct GapRecord {
    journal: Mutex<Journal>,
    store: OnceLock<GapStore>,
}

impl GapRecord {
    pub(crate) fn new() -> GapRecord {
        GapRecord { journal: Mutex::new(Journal::new(rand::random())), store: OnceLock::new() }
    }

    /// Only the first call counts.
    pub(crate) fn keep_in(&self, store: GapStore) {
        self.store.get_or_init(|| store);
    }

    pub(crate) fn journal(&self) -> MutexGuard<'_, Journal> {
        // A panic ends the process.
        self.journal.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) async fn read_stored(&self) -> anyhow::Result<Pages> {
        match self.store.get() {
            Some(store) => store.read().await,
            None => Ok(Pages::new()),
        }
    }

    /// Stores the journal's pages. After a failure, the journal keeps them for the next call.
    pub(crate) async fn save(&self) -> anyhow::Result<()> {
        let pages = self.journal().pages();
        if let Some(store) = self.store.get().filter(|_| !pages.is_empty()) {
            store.write(pages.iter().map(|(name, text)| (name.clone(), Some(text.clone()))).collect()).await?;
            self.journal().mark_stored(&pages);
        }
        Ok(())
    }

    pub(crate) async fn delete_expired(&self, now_ms: u64) -> anyhow::Result<()> {
        let Some(store) = self.store.get() else { return Ok(()) };
        store.write(expired(&store.read().await?, now_ms).into_iter().map(|name| (name, None)).collect()).await
    }
}
