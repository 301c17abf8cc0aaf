//! Stores maestro's own state of a cluster in etcd: small text values by kind and name, separate from the
//! configuration.

use std::collections::BTreeMap;

use etcd_client::{Compare, CompareOp, GetOptions, Txn};

use super::EtcdStore;
use super::pages::{get, read_all, response_revision};
use super::session::Session;
use super::writer::batches;
use crate::config_store::StoreError;
use crate::config_store::etcd_keys::{ClusterKeys, StateKey, StateKind, prefix_end};

/// The changes to write: the new text of each key, or `None` to delete it.
pub type StateChanges = BTreeMap<StateKey, Option<String>>;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct State {
    pub entries: BTreeMap<StateKey, String>,
    /// etcd's revision that the entries belong to.
    pub revision: i64,
}

/// A precondition for a write: `key` must exist and must have been created at `create_revision`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FencingToken {
    /// The absolute etcd key.
    pub key: String,
    pub create_revision: i64,
}

impl FencingToken {
    fn is_valid(&self) -> Compare {
        Compare::create_revision(&*self.key, CompareOp::Equal, self.create_revision)
    }
}

/// maestro's own state of one cluster, over one connection.
pub struct StateStore {
    pub(super) session: Session,
    pub(super) keys: ClusterKeys,
}

impl EtcdStore {
    /// Returns the store for maestro's own state of the cluster `prefix`.
    ///
    /// # Errors
    ///
    /// [`StoreError::InvalidPrefix`]
    pub fn state(&self, prefix: &str) -> Result<StateStore, StoreError> {
        Ok(StateStore { session: self.session(), keys: ClusterKeys::new(prefix)? })
    }
}

impl StateStore {
    /// Reads all entries of one [`StateKind`] at one revision. Keys that maestro would not have written are skipped.
    ///
    /// # Errors
    ///
    /// Connection errors.
    pub async fn read(&mut self, kind: StateKind) -> Result<State, StoreError> {
        let (found, revision) = read_all(&self.session, &self.keys.state_root(kind)).await?;
        let mut state = State { revision, ..State::default() };
        for (key, text) in found.into_iter().map(etcd_client::KeyValue::into_key_value) {
            if let Some(entry) = self.keys.parse_state_key(kind, &key) {
                // One garbled value must not hide the other entries, such as all drains.
                state.entries.insert(entry, String::from_utf8_lossy_owned(text));
            }
        }
        Ok(state)
    }

    /// Returns the number of entries of one [`StateKind`]. etcd answers that from its index.
    pub(crate) async fn count(&mut self, kind: StateKind) -> Result<usize, StoreError> {
        let options = GetOptions::new().with_prefix().with_count_only();
        let counted = get(&self.session, self.keys.state_root(kind).as_bytes(), &options).await?;
        Ok(counted.map_or(0, |counted| counted.count() as usize))
    }

    /// Reads the entries whose names are from `first` to `last`, or else to the end. Each has the revision of its last
    /// change, and its text if that is wanted.
    pub(crate) async fn read_range(
        &mut self,
        kind: StateKind,
        (first, last): (&str, Option<&str>),
        with_texts: bool,
    ) -> Result<Vec<(String, i64, Option<String>)>, StoreError> {
        let key = |name: &str| self.keys.state_etcd_key(&StateKey { kind, name: name.to_owned(), part: None });
        let end = last.map_or_else(|| prefix_end(&self.keys.state_root(kind)), |last| key(last) + "\0");
        let options = GetOptions::new().with_range(end);
        let options = if with_texts { options } else { options.with_keys_only() };
        let found = get(&self.session, key(first).as_bytes(), &options).await?;
        let entries = found.into_iter().flat_map(|mut found| found.take_kvs()).filter_map(|entry| {
            let (revision, (key, text)) = (entry.mod_revision(), entry.into_key_value());
            let name = self.keys.parse_state_key(kind, &key)?.name;
            Some((name, revision, with_texts.then(|| String::from_utf8_lossy_owned(text))))
        });
        Ok(entries.collect())
    }

    /// Deletes all entries of one [`StateKind`] but the last `count` in key order. Reads only the keys that it deletes.
    ///
    /// # Errors
    ///
    /// Connection errors.
    pub(crate) async fn keep_last(&mut self, kind: StateKind, count: usize) -> Result<(), StoreError> {
        let root = self.keys.state_root(kind);
        let all = GetOptions::new().with_prefix();
        let Some(counted) = get(&self.session, root.as_bytes(), &all.clone().with_count_only()).await? else {
            return Ok(());
        };
        let excess = counted.count().saturating_sub_unsigned(count as u64);
        if excess <= 0 {
            return Ok(());
        }
        // At the same revision, because another command may be deleting the same keys.
        let oldest = all.with_keys_only().with_limit(excess).with_revision(response_revision(&counted));
        let oldest = get(&self.session, root.as_bytes(), &oldest).await?;
        let oldest = oldest.iter().flat_map(|response| response.kvs());
        let deletions =
            oldest.filter_map(|entry| Some((self.keys.parse_state_key(kind, entry.key())?, None))).collect();
        self.write(&deletions, None).await
    }

    /// Writes changes in transactions as large as etcd accepts, so a large change is not atomic. If the token becomes
    /// invalid midway, the earlier transactions stay applied. Each value must be smaller than 1 MiB.
    ///
    /// A transaction may reach etcd twice if the first response was lost.
    ///
    /// # Errors
    ///
    /// [`StoreError::Superseded`] if the fencing token is invalid, and connection errors.
    pub async fn write(&mut self, changes: &StateChanges, token: Option<&FencingToken>) -> Result<(), StoreError> {
        let changes = changes.iter().map(|(key, text)| (self.keys.state_etcd_key(key), text.as_deref()));
        for batch in batches(changes.collect::<Vec<_>>(), None) {
            let transaction =
                Txn::new().when(token.map(FencingToken::is_valid).into_iter().collect::<Vec<_>>()).and_then(batch);
            let response = self.session.transact(&transaction).await?;
            if !response.succeeded() {
                return Err(StoreError::Superseded { prefix: self.keys.prefix() });
            }
        }
        Ok(())
    }

    /// Like [`StateStore::write`], but only while no other client has written any of the changed keys after `revision`.
    /// With `whole_kind`, the condition covers all entries of that kind instead. Returns whether all changes were
    /// written. Deletions by other clients are not detected.
    ///
    /// # Errors
    ///
    /// Connection errors.
    pub(crate) async fn write_if_unchanged(
        &mut self,
        changes: &StateChanges,
        mut revision: i64,
        whole_kind: Option<StateKind>,
        token: Option<&FencingToken>,
    ) -> Result<bool, StoreError> {
        let changes: Vec<_> =
            changes.iter().map(|(key, text)| (self.keys.state_etcd_key(key), text.as_deref())).collect();
        let mut keys = changes.iter().map(|(key, _)| key.as_str());
        for batch in batches(changes.clone(), None) {
            let unchanged = |key: &str| Compare::mod_revision(key, CompareOp::Less, revision + 1);
            let mut conditions: Vec<Compare> = match whole_kind {
                Some(kind) => vec![unchanged(&self.keys.state_root(kind)).with_prefix()],
                None => keys.by_ref().take(batch.len()).map(unchanged).collect(),
            };
            conditions.extend(token.map(FencingToken::is_valid));
            let response = self.session.transact(&Txn::new().when(conditions).and_then(batch)).await?;
            if !response.succeeded() {
                return Ok(false);
            }
            if whole_kind.is_some() {
                // The next transaction must not mistake this one for a write by another client.
                revision = response.header().map_or(revision, etcd_client::ResponseHeader::revision);
            }
        }
        Ok(true)
    }
}
