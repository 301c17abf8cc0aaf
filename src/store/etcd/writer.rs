//! Changes or deletes a cluster's keys under the save lock, in portions that etcd takes as one transaction, and only
//! as long as no other program completes a save.

use std::time::{SystemTime, UNIX_EPOCH};

use etcd_client::{Compare, CompareOp, DeleteOptions, PutOptions, Txn, TxnOp};

use super::EtcdStore;
use super::lock::SaveLock;
use super::pages::found;
use super::read::{last_updated, read_now};
use super::session::Session;
use crate::store::StoreError;
use crate::store::etcd_keys::ClusterKeys;

/// The right to change the configuration that readers have.
pub(super) struct Writer<'a> {
    pub(super) session: &'a Session,
    pub(super) keys: &'a ClusterKeys,
    pub(super) lock: &'a mut SaveLock,
    /// The revision of the `last_updated` that is there now; 0 where there is none.
    pub(super) replaces: i64,
}

impl Writer<'_> {
    /// Marks the beginning of a save.
    pub(super) async fn begin(&mut self) -> Result<(), StoreError> {
        self.write(vec![TxnOp::put(self.keys.unfinished_save(), "", None)]).await
    }

    /// Writes what readers do not see yet.
    pub(super) async fn write(&mut self, operations: Vec<TxnOp>) -> Result<(), StoreError> {
        match self.transact(operations).await? {
            Outcome::Done { .. } => Ok(()),
            Outcome::Refused { error, .. } => Err(error),
        }
    }

    /// Ends the save, together with operations that belong to it. Returns the revision at which readers see it.
    pub(super) async fn complete(&mut self, together_with: Vec<TxnOp>) -> Result<i64, StoreError> {
        let time = seconds_since_epoch();
        let mut operations = together_with;
        operations.push(TxnOp::put(self.keys.last_updated(), &*time, None));
        operations.push(TxnOp::delete(self.keys.unfinished_save(), None));
        match self.transact(operations).await? {
            Outcome::Done { revision } => Ok(revision),
            // The first try succeeded, but its answer was lost.
            Outcome::Refused { last_updated: Some((text, revision)), .. } if text == time => Ok(revision),
            Outcome::Refused { error, .. } => Err(error),
        }
    }

    /// Deletes all at once that etcd has of the cluster, but for what instances of maestro say of themselves: that
    /// ends with their leases.
    pub(super) async fn delete_all(&mut self) -> Result<(), StoreError> {
        let mut ranges: Vec<(String, String)> = self.keys.state_but_instances().collect();
        if let Some(configuration) = self.keys.range() {
            ranges.push(configuration);
        } else {
            // Readers have it as it was until `last_updated` has gone.
            let present = read_now(self.session, self.keys, Some(&mut *self.lock), |_| {}).await?;
            self.begin().await?;
            for batch in batches(present.tree.keys().map(|key| (self.keys.absolute(key), None::<&str>)), None) {
                self.write(batch).await?;
            }
            ranges.push((self.keys.last_updated(), self.keys.last_updated() + "\0"));
        }
        match self.transact(ranges.into_iter().map(|(start, end)| delete_range(start, end)).collect()).await? {
            Outcome::Done { .. } => Ok(()),
            // The first try succeeded, but its answer was lost.
            Outcome::Refused { last_updated: None, .. } if self.replaces != 0 => Ok(()),
            Outcome::Refused { error, .. } => Err(error),
        }
    }

    /// Makes a transaction. Making it twice does no harm, so it may be repeated with another member.
    async fn transact(&mut self, operations: Vec<TxnOp>) -> Result<Outcome, StoreError> {
        self.lock.keep(self.session).await?;
        let last_updated = self.keys.last_updated();
        let nobody_else_saved = Compare::mod_revision(&*last_updated, CompareOp::Equal, self.replaces);
        let transaction = Txn::new()
            .when([self.lock.is_held(), nobody_else_saved])
            .and_then(operations)
            .or_else([TxnOp::get(last_updated, None)]);
        let answer = self.session.transact(&transaction).await?;
        if answer.succeeded() {
            return Ok(Outcome::Done { revision: answer.header().map_or(0, etcd_client::ResponseHeader::revision) });
        }
        let last_updated = found(&answer).flatten().next();
        let last_updated =
            last_updated.map(|entry| (String::from_utf8_lossy(entry.value()).into_owned(), entry.mod_revision()));
        let prefix = self.keys.prefix();
        let error = if last_updated.as_ref().map_or(0, |(_, revision)| *revision) == self.replaces {
            StoreError::LockLost { prefix }
        } else {
            StoreError::Overtaken { prefix }
        };
        Ok(Outcome::Refused { last_updated, error })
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

/// Deletes the keys from `start` to before `end`.
pub(super) fn delete_range(start: String, end: String) -> TxnOp {
    TxnOp::delete(start, Some(DeleteOptions::new().with_range(end)))
}

/// The text of `last_updated`, as the Python maestro writes it.
fn seconds_since_epoch() -> String {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    format!("{}.{:06}", now.as_secs(), now.subsec_micros())
}

/// etcd refuses a transaction of more than 128 operations, unless its option `--max-txn-ops` says otherwise. One place
/// is left for what a writer adds to each of its transactions.
const OPERATIONS_PER_TRANSACTION: usize = 127;

/// The most bytes of keys and texts in one transaction; etcd refuses a request of more than 1.5 MiB.
const TRANSACTION_SIZE_BYTES: usize = 1 << 20;

/// The operations that give these texts to keys, and delete keys without one, in portions that etcd takes. A text that is
/// too large by itself is a portion of its own. The entries disappear with the `lease`, if there is one.
pub(super) fn batches<T: AsRef<[u8]>>(
    changes: impl IntoIterator<Item = (String, Option<T>)>,
    lease: Option<i64>,
) -> impl Iterator<Item = Vec<TxnOp>> {
    let mut changes = changes.into_iter().peekable();
    std::iter::from_fn(move || {
        let (mut batch, mut batch_bytes) = (Vec::new(), 0);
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
    /// Deletes the cluster `prefix` with its editions and all state of maestro, at one moment. A maestro that is at
    /// work does not take notice.
    ///
    /// # Errors
    ///
    /// [`StoreError::AnotherSave`], [`StoreError::LockLost`] and [`StoreError::Overtaken`] if programs save it at the
    /// same time; [`StoreError::InvalidPrefix`], and those of a connection.
    pub async fn delete(&self, prefix: &str) -> Result<(), StoreError> {
        let (session, keys) = (&self.session(), &ClusterKeys::new(prefix)?);
        let mut lock = SaveLock::acquire(session, keys, &mut |_| {}).await?;
        let deleted = match last_updated(session, keys).await {
            Ok(last_updated) => {
                let replaces = last_updated.saved.unwrap_or(0);
                Writer { session, keys, lock: &mut lock, replaces }.delete_all().await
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
    fn a_transaction_has_as_many_operations_as_etcd_takes() {
        assert_eq!(sizes(&vec!["x".to_owned(); 300]), [127, 127, 46]);
    }

    #[test]
    fn long_texts_are_spread_over_transactions() {
        assert_eq!(sizes(&vec!["x".repeat(400_000); 5]), [2, 2, 1]);
    }
}
