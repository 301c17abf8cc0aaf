//! Changes or deletes a cluster's keys under the save lock, in batches that fit into one etcd transaction. Writes fail
//! as soon as another program completes a save.

use std::time::{SystemTime, UNIX_EPOCH};

use etcd_client::{Compare, CompareOp, DeleteOptions, PutOptions, Txn, TxnOp, TxnResponse};
use futures_util::stream::{FuturesUnordered, StreamExt};

use super::EtcdStore;
use super::lock::SaveLock;
use super::pages::entries_by_operation;
use super::read::{read_current, read_save_revisions};
use super::session::Session;
use crate::config_store::StoreError;
use crate::config_store::etcd_keys::ClusterKeys;

/// The most transactions of one save that await their response. etcd syncs those that arrive together at once.
const MAX_IN_FLIGHT: usize = 16;

/// Writes to a cluster's configuration while holding the save lock.
pub(super) struct Writer<'a> {
    pub(super) session: &'a Session,
    pub(super) keys: &'a ClusterKeys,
    pub(super) lock: &'a SaveLock,
    /// The current revision of `last_updated`, or 0 if the key is missing.
    pub(super) replaced_revision: i64,
}

impl Writer<'_> {
    /// Marks the beginning of a save.
    pub(super) async fn begin(&self) -> Result<(), StoreError> {
        self.write(vec![TxnOp::put(self.keys.unfinished_save_key(), "", None)]).await
    }

    /// Executes operations that stay invisible to readers until the save completes.
    pub(super) async fn write(&self, operations: Vec<TxnOp>) -> Result<(), StoreError> {
        match self.transact(operations).await? {
            Outcome::Done { .. } => Ok(()),
            Outcome::Refused { error, .. } => Err(error),
        }
    }

    /// Like [`Writer::write`] for many transactions in any order. Each comes with a count, which `on_done` receives.
    /// Returns only when all have succeeded, or one has failed.
    pub(super) async fn write_all(
        &self,
        mut transactions: impl Iterator<Item = (Vec<TxnOp>, usize)>,
        mut on_done: impl FnMut(usize),
    ) -> Result<(), StoreError> {
        let session = self.session;
        let mut in_flight = FuturesUnordered::new();
        loop {
            while in_flight.len() < MAX_IN_FLIGHT
                && let Some((operations, count)) = transactions.next()
            {
                let transaction = self.guarded(operations);
                in_flight.push(async move { (session.transact(&transaction).await, count) });
            }
            let Some((response, count)) = in_flight.next().await else { return Ok(()) };
            match self.outcome_of(&response?) {
                Outcome::Done { .. } => on_done(count),
                Outcome::Refused { error, .. } => return Err(error),
            }
        }
    }

    /// Completes the save atomically with the operations `together_with`. Returns the revision at which readers see it.
    pub(super) async fn complete(&self, together_with: Vec<TxnOp>) -> Result<i64, StoreError> {
        let time = seconds_since_epoch();
        let mut operations = together_with;
        operations.push(TxnOp::put(self.keys.last_updated_key(), &*time, None));
        operations.push(TxnOp::delete(self.keys.unfinished_save_key(), None));
        match self.transact(operations).await? {
            Outcome::Done { revision } => Ok(revision),
            // The first attempt succeeded, but its response was lost.
            Outcome::Refused { last_updated: Some((text, revision)), .. } if text == time => Ok(revision),
            Outcome::Refused { error, .. } => Err(error),
        }
    }

    /// Deletes all keys of the cluster, atomically for readers. The membership keys remain until their leases expire.
    pub(super) async fn delete_all(&self) -> Result<(), StoreError> {
        let mut ranges: Vec<(String, String)> = self.keys.deletable_ranges().collect();
        if let Some(configuration) = self.keys.configuration_range() {
            ranges.push(configuration);
        } else {
            // Readers see the previous configuration until `last_updated` is deleted.
            let present = read_current(self.session, self.keys, |_| {}).await?;
            self.begin().await?;
            for batch in batches(present.tree.keys().map(|key| (self.keys.absolute_key(key), None::<&str>)), None) {
                self.write(batch).await?;
            }
            ranges.push((self.keys.last_updated_key(), self.keys.last_updated_key() + "\0"));
        }
        match self.transact(ranges.into_iter().map(|(start, end)| delete_range(start, end)).collect()).await? {
            Outcome::Done { .. } => Ok(()),
            // The first attempt succeeded, but its response was lost.
            Outcome::Refused { last_updated: None, .. } if self.replaced_revision != 0 => Ok(()),
            Outcome::Refused { error, .. } => Err(error),
        }
    }

    /// Executes a transaction. It is idempotent, so it can be retried on another member.
    async fn transact(&self, operations: Vec<TxnOp>) -> Result<Outcome, StoreError> {
        Ok(self.outcome_of(&self.session.transact(&self.guarded(operations)).await?))
    }

    /// Returns a transaction that fails if the lock is lost or a save has completed, which may be this one.
    fn guarded(&self, operations: Vec<TxnOp>) -> Txn {
        let last_updated = self.keys.last_updated_key();
        let nobody_else_saved = Compare::mod_revision(&*last_updated, CompareOp::Equal, self.replaced_revision);
        Txn::new()
            .when([self.lock.is_held(), nobody_else_saved])
            .and_then(operations)
            .or_else([TxnOp::get(last_updated, None)])
    }

    fn outcome_of(&self, response: &TxnResponse) -> Outcome {
        if response.succeeded() {
            return Outcome::Done { revision: response.header().map_or(0, etcd_client::ResponseHeader::revision) };
        }
        let last_updated = entries_by_operation(response).flatten().next();
        let last_updated =
            last_updated.map(|entry| (String::from_utf8_lossy(entry.value()).into_owned(), entry.mod_revision()));
        let prefix = self.keys.prefix();
        let error = if last_updated.as_ref().map_or(0, |(_, revision)| *revision) == self.replaced_revision {
            StoreError::LockLost { prefix }
        } else {
            StoreError::Overtaken { prefix }
        };
        Outcome::Refused { last_updated, error }
    }
}

enum Outcome {
    Done {
        revision: i64,
    },
    /// The lock is lost, or another program has completed a save.
    Refused {
        /// The text and the revision of `last_updated`.
        last_updated: Option<(String, i64)>,
        error: StoreError,
    },
}

/// Returns the operation that deletes the keys in `start..end`.
pub(super) fn delete_range(start: String, end: String) -> TxnOp {
    TxnOp::delete(start, Some(DeleteOptions::new().with_range(end)))
}

/// Returns the current time as a value for `last_updated`, in the format of the Python maestro.
fn seconds_since_epoch() -> String {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    format!("{}.{:06}", now.as_secs(), now.subsec_micros())
}

/// etcd refuses a transaction of more than 128 operations, unless `--max-txn-ops` is set. One operation is reserved for
/// the write that a caller adds to each transaction.
pub(super) const OPERATIONS_PER_TRANSACTION: usize = 127;

/// The maximum size of the keys and values in one transaction. etcd refuses a request of more than 1.5 MiB.
const TRANSACTION_SIZE_BYTES: usize = 1 << 20;

/// Converts changes into batches of operations that each fit into one transaction. A value of `None` deletes the key.
/// An oversized value gets its own batch. The written keys are attached to `lease`, if given.
pub(super) fn batches<T: AsRef<[u8]>>(
    changes: impl IntoIterator<Item = (String, Option<T>)>,
    lease: Option<i64>,
) -> impl Iterator<Item = Vec<TxnOp>> {
    let mut changes = changes.into_iter().peekable();
    std::iter::from_fn(move || {
        let mut batch = Vec::new();
        let mut batch_bytes = 0;
        while let Some((key, text)) = changes.next_if(|(key, text)| {
            batch_bytes += key.len() + text.as_ref().map_or(0, |text| text.as_ref().len());
            batch.is_empty() || (batch.len() < OPERATIONS_PER_TRANSACTION && batch_bytes <= TRANSACTION_SIZE_BYTES)
        }) {
            batch.push(match text {
                Some(text) => TxnOp::put(key, text.as_ref(), lease.map(|lease| PutOptions::new().with_lease(lease))),
                None => TxnOp::delete(key, None),
            });
        }
        (!batch.is_empty()).then_some(batch)
    })
}

impl EtcdStore {
    /// Deletes the cluster `prefix` atomically, with its editions and all of maestro's state. A running maestro keeps
    /// its configuration.
    ///
    /// # Errors
    ///
    /// [`StoreError::AnotherSave`], [`StoreError::LockLost`] and [`StoreError::Overtaken`] if programs save it at the
    /// same time; [`StoreError::InvalidPrefix`], and connection errors.
    pub async fn delete(&self, prefix: &str) -> Result<(), StoreError> {
        let session = &self.session();
        let keys = &ClusterKeys::new(prefix)?;
        let lock = SaveLock::acquire(session, keys, &mut |_| {}).await?;
        let deleted = match read_save_revisions(session, keys).await {
            Ok(revisions) => {
                let replaced_revision = revisions.last_save.unwrap_or(0);
                Writer { session, keys, lock: &lock, replaced_revision }.delete_all().await
            }
            Err(error) => Err(error),
        };
        lock.release(session).await;
        deleted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sizes(texts: &[String]) -> Vec<usize> {
        batches(texts.iter().map(|text| (String::new(), Some(text))), None).map(|batch| batch.len()).collect()
    }

    #[test]
    fn batches_respect_the_operation_limit() {
        assert_eq!(sizes(&vec!["x".to_owned(); 300]), [127, 127, 46]);
    }

    #[test]
    fn long_texts_are_spread_over_transactions() {
        assert_eq!(sizes(&vec!["x".repeat(400_000); 5]), [2, 2, 1]);
    }
}
