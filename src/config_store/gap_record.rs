//! Keeps the record of gaps ([`crate::report::completeness`]) in etcd, or in the state directory.
//!
//! Each process writes only its own pages, so no write needs a lease, and nothing else waits for one.

use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::{fs, io};

use tokio::task::spawn_blocking;

use super::gap_cache::PageCache;
use super::{EtcdStore, LocalCopies, StateKey, StateKind};
use crate::report::completeness::record::{expired, is_needed, is_page};
use crate::report::completeness::{Journal, Pages};
use crate::report::now_ms;

/// Where the pages are, and the name of the cluster there.
#[derive(Debug, Clone)]
pub(crate) enum GapStore {
    Etcd(EtcdStore, String),
    Directory(LocalCopies, String),
}

impl GapStore {
    /// Returns all pages, with the texts that a period needs which begins at `from_ms`.
    pub(crate) async fn read(&self, from_ms: u64) -> anyhow::Result<Pages> {
        self.read_with(&mut PageCache::default(), from_ms).await
    }

    async fn read_with(&self, cache: &mut PageCache, from_ms: u64) -> anyhow::Result<Pages> {
        match self.clone() {
            GapStore::Etcd(store, prefix) => Ok(cache.read(&mut store.state(&prefix)?, from_ms, now_ms()).await?),
            GapStore::Directory(copies, cluster) => {
                Ok(spawn_blocking(move || read_directory(&copies, &cluster, from_ms)).await??)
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

/// Skips a page that has been deleted meanwhile, or cannot be read.
fn read_directory(copies: &LocalCopies, cluster: &str, from_ms: u64) -> io::Result<Pages> {
    let files = match fs::read_dir(copies.gaps_path(cluster)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Pages::new()),
        files => files?.flatten(),
    };
    let page = |file: fs::DirEntry| {
        let name = file.file_name().into_string().ok().filter(|name| is_page(name))?;
        let bytes = if is_needed(&name, from_ms) { fs::read(file.path()).ok()? } else { Vec::new() };
        Some((name, String::from_utf8_lossy(&bytes).into_owned()))
    };
    Ok(files.filter_map(page).collect())
}

/// The journal of this process, and the place of the whole record. Without a place, the journal is all there is.
#[derive(Debug)]
pub(crate) struct GapRecord {
    journal: Mutex<Journal>,
    store: OnceLock<GapStore>,
    cache: tokio::sync::Mutex<PageCache>,
}

impl GapRecord {
    pub(crate) fn new() -> GapRecord {
        GapRecord {
            journal: Mutex::new(Journal::new(rand::random())),
            store: OnceLock::new(),
            cache: tokio::sync::Mutex::default(),
        }
    }

    /// Only the first call counts.
    pub(crate) fn keep_in(&self, store: GapStore) {
        self.store.get_or_init(|| store);
    }

    pub(crate) fn journal(&self) -> MutexGuard<'_, Journal> {
        // A panic ends the process.
        self.journal.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Like [`GapStore::read`], but asks etcd only for what has changed since an earlier call.
    pub(crate) async fn read_stored(&self, from_ms: u64) -> anyhow::Result<Pages> {
        match self.store.get() {
            Some(store) => store.read_with(&mut *self.cache.lock().await, from_ms).await,
            None => Ok(Pages::new()),
        }
    }

    /// Frees the memory of the pages that no report has used for a while.
    pub(crate) fn forget_idle_pages(&self) {
        if let Ok(mut cache) = self.cache.try_lock() {
            cache.forget_if_idle(now_ms());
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
        store.write(expired(&store.read(0).await?, now_ms).into_iter().map(|name| (name, None)).collect()).await
    }
}
