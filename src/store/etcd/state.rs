//! Keeps maestro's own state of a cluster: small texts by kind and name, apart from the configuration.

use std::collections::BTreeMap;

use etcd_client::{Compare, CompareOp, Txn};
use tokio::sync::mpsc;
use tokio::time::sleep;

use super::EtcdStore;
use super::changes::Changes;
use super::pages::read_all;
use super::session::Session;
use super::watch::pause;
use super::writer::batches;
use crate::store::StoreError;
use crate::store::etcd_keys::{ClusterKeys, StateKey, StateKind};

/// The changes to write: the new text of each key, or `None` to delete it.
pub type StateChanges = BTreeMap<StateKey, Option<String>>;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct State {
    pub entries: BTreeMap<StateKey, String>,
    /// etcd's revision that the entries belong to.
    pub revision: i64,
}

/// A condition for a write, without which nothing is written: the key exists, and is still the one that was created at that revision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FencingToken {
    /// The key, as etcd has it.
    pub key: String,
    pub create_revision: i64,
}

/// maestro's own state of one cluster, over one connection.
pub struct StateStore {
    session: Session,
    keys: ClusterKeys,
}

impl EtcdStore {
    /// maestro's own state of the cluster `prefix`, apart from its configuration.
    ///
    /// # Errors
    ///
    /// [`StoreError::InvalidPrefix`]
    pub fn state(&self, prefix: &str) -> Result<StateStore, StoreError> {
        Ok(StateStore { session: self.session(), keys: ClusterKeys::new(prefix)? })
    }

    /// Follows a kind of maestro's own state of the cluster `prefix`, until the receiver is dropped: all of it now, and
    /// again whenever any of it has changed. While etcd is away, nothing is sent.
    ///
    /// Needs a running tokio runtime.
    ///
    /// # Errors
    ///
    /// [`StoreError::InvalidPrefix`]
    pub fn follow_state(&self, prefix: &str, kind: StateKind) -> Result<mpsc::Receiver<State>, StoreError> {
        let (states, receiver) = mpsc::channel(1);
        tokio::spawn(self.state(prefix)?.follow(kind, states));
        Ok(receiver)
    }
}

impl StateStore {
    /// All state of a kind, as it was at one moment. Keys that maestro would not have written are skipped.
    ///
    /// # Errors
    ///
    /// Those of a connection.
    pub async fn read(&mut self, kind: StateKind) -> Result<State, StoreError> {
        let (found, revision) = read_all(&self.session, &self.keys.state_root(kind)).await?;
        let mut state = State { revision, ..State::default() };
        for (key, text) in found.into_iter().map(etcd_client::KeyValue::into_key_value) {
            if let Some(entry) = self.keys.read_state_entry(kind, &key) {
                // One garbled value must not hide the other entries, such as all drains.
                state.entries.insert(entry, String::from_utf8_lossy(&text).into_owned());
            }
        }
        Ok(state)
    }

    async fn follow(mut self, kind: StateKind, states: mpsc::Sender<State>) {
        let mut failures = 0;
        let receiver = states.clone();
        loop {
            let changed = tokio::select! {
                () = receiver.closed() => return,
                changed = self.send_and_wait(kind, &states) => changed,
            };
            if let Err(error) = changed {
                tracing::debug!(cluster = self.keys.prefix(), %error, failures, "cannot watch {} keys", kind.word());
                failures += 1;
                sleep(pause(failures)).await;
            } else {
                failures = 0;
            }
        }
    }

    /// Sends all state of a kind, and waits until it has changed.
    async fn send_and_wait(&mut self, kind: StateKind, states: &mpsc::Sender<State>) -> Result<(), StoreError> {
        let state = self.read(kind).await?;
        let next = state.revision + 1;
        // Without a receiver, the caller ends.
        let _ = states.send(state).await;
        let mut changes = Changes::of(&self.session, &self.keys.state_root(kind), next).await?;
        while changes.next().await?.events().is_empty() {}
        Ok(())
    }

    /// Writes changes, in transactions as large as etcd takes. So others may see a part of a large change. If the token
    /// fails in the middle, the part before stays written. A text has to stay below a mebibyte.
    ///
    /// A transaction may reach etcd twice, if the answer to the first was lost.
    ///
    /// # Errors
    ///
    /// [`StoreError::Superseded`] if the fencing token does not hold, and those of a connection.
    pub async fn write(&mut self, changes: &StateChanges, token: Option<&FencingToken>) -> Result<(), StoreError> {
        let changes = changes.iter().map(|(key, text)| (self.keys.state_entry(key), text.as_deref()));
        let holds =
            |token: &FencingToken| Compare::create_revision(&*token.key, CompareOp::Equal, token.create_revision);
        for batch in batches(changes.collect::<Vec<_>>(), None) {
            let transaction = Txn::new().when(token.map(holds).into_iter().collect::<Vec<_>>()).and_then(batch);
            let answer = self.session.transact(&transaction).await?;
            if !answer.succeeded() {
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
    /// Those of a connection.
    pub async fn write_if_unchanged(
        &mut self,
        changes: &StateChanges,
        mut revision: i64,
        whole_kind: Option<StateKind>,
    ) -> Result<bool, StoreError> {
        let changes: Vec<_> = changes.iter().map(|(key, text)| (self.keys.state_entry(key), text.as_deref())).collect();
        let mut keys = changes.iter().map(|(key, _)| key.as_str());
        for batch in batches(changes.clone(), None) {
            let unchanged = |key: &str| Compare::mod_revision(key, CompareOp::Less, revision + 1);
            let conditions: Vec<Compare> = match whole_kind {
                Some(kind) => vec![unchanged(&self.keys.state_root(kind)).with_prefix()],
                None => keys.by_ref().take(batch.len()).map(unchanged).collect(),
            };
            let answer = self.session.transact(&Txn::new().when(conditions).and_then(batch)).await?;
            if !answer.succeeded() {
                return Ok(false);
            }
            if whole_kind.is_some() {
                // The next transaction must not take this one for the write of another client.
                revision = answer.header().map_or(revision, etcd_client::ResponseHeader::revision);
            }
        }
        Ok(true)
    }
}
