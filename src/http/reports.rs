//! Answers `/report` and `/timeline`, one at a time. Requests that come together share one reading of the record.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::bail;
use tokio::sync::{Mutex, OwnedMappedMutexGuard, OwnedMutexGuard};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use super::Overview;
use super::other_instances::unstored_pages;
use crate::config_store::GapRecord;
use crate::report::completeness::{Index, Pages};
use crate::report::now_ms;

/// For how long a reading serves further requests, besides those that already wait then.
const SHARED_TIME: Duration = Duration::from_secs(1);

/// How many seconds ago a period begins and ends.
pub(super) type Period = [u64; 2];

pub(super) struct Reports {
    record: Arc<GapRecord>,
    /// This lock is apart from that of the searches for names, which must not wait for etcd.
    reading: Arc<Mutex<Option<Reading>>>,
}

/// Also holds what has failed, so that waiting requests do not add up the timeouts of a hung instance or of etcd.
struct Reading {
    at_ms: u64,
    unstored: Pages,
    error: Option<String>,
    indexes: HashMap<Period, Index>,
}

impl Reports {
    pub(super) fn new(record: Arc<GapRecord>) -> Reports {
        Reports { record, reading: Arc::default() }
    }

    /// Returns the pages that only this instance may have.
    pub(super) fn own_pages(&self) -> Pages {
        self.record.journal().pages()
    }

    /// Runs `answer` on a blocking thread.
    ///
    /// # Errors
    /// The record cannot be read.
    pub(super) async fn answer<T: Send + 'static>(
        &self,
        overview: &Overview,
        period: Period,
        answer: impl FnOnce(&Index) -> T + Send + 'static,
    ) -> anyhow::Result<T> {
        let mut reading = self.reading(overview).await;
        let [from_ms, until_ms] = period.map(|ago_s| reading.at_ms.saturating_sub(ago_s.saturating_mul(1_000)));
        let mut pages = Pages::new();
        if !reading.indexes.contains_key(&period) {
            if let Some(error) = &reading.error {
                bail!("{error}");
            }
            let stored = self.record.read_stored(from_ms).await;
            pages = stored.inspect_err(|error| reading.error = Some(format!("{error:#}")))?;
            pages.extend(reading.unstored.clone());
        }
        let cluster = Arc::clone(&overview.cluster);
        // The lock is held until the work ends, even if the client has disconnected.
        let answering = move || {
            answer(reading.indexes.entry(period).or_insert_with(|| Index::of(&pages, &cluster, from_ms..until_ms)))
        };
        Ok(spawn_blocking(answering).await?)
    }

    /// Waits for the earlier requests, and begins a reading unless they have left one.
    async fn reading(&self, overview: &Overview) -> OwnedMappedMutexGuard<Option<Reading>, Reading> {
        let lock = Arc::clone(&self.reading).lock_owned().await;
        let lock = match OwnedMutexGuard::try_map(lock, Option::as_mut) {
            Ok(reading) => return reading,
            Err(lock) => lock,
        };
        // The instances come before the stored pages, because each forgets a finished page once it is stored.
        let (at_ms, own) = (now_ms(), self.own_pages());
        let unstored = unstored_pages(overview).await.flatten().chain(own).collect();
        tokio::spawn(forget(Arc::clone(&self.reading)));
        OwnedMutexGuard::map(lock, |none| {
            none.insert(Reading { at_ms, unstored, error: None, indexes: HashMap::new() })
        })
    }
}

/// The lock is fair, so the requests that are waiting by then still find the reading.
async fn forget(reading: Arc<Mutex<Option<Reading>>>) {
    sleep(SHARED_TIME).await;
    *reading.lock().await = None;
}
