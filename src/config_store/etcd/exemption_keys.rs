//! Follows the drains or the pauses in etcd, and writes them back after etcd has lost its data.
//!
//! A missing key alone does not show whether an operator has ended a drain. The *marker*
//! `/maestro/PREFIX/configuration/KIND` does: no command deletes it, except together with the cluster.

use etcd_client::{Txn, TxnOp};
use tokio::time::sleep;

use super::changes::KeyWatch;
use super::pages::entries_by_operation;
use super::watch::retry_delay;
use super::{EtcdStore, StateStore};
use crate::config::model::ExemptionMap;
use crate::config_store::{StateKey, StateKind, StoreError, read_exemptions, write_exemptions};

pub struct ExemptionKeys {
    state: StateStore,
    kind: StateKind,
    entries: ExemptionMap,
    /// Whether etcd has had the marker. It has none under an earlier release, or if maestro may not write.
    was_marked: bool,
    /// The key prefix whose change requires the next read, and the revision of the last read.
    awaited: Option<(String, i64)>,
}

impl ExemptionKeys {
    /// `known` has the entries of the previous run, if etcd had the marker then.
    ///
    /// # Errors
    ///
    /// [`StoreError::InvalidPrefix`]
    pub fn new(
        store: &EtcdStore,
        prefix: &str,
        kind: StateKind,
        known: Option<ExemptionMap>,
    ) -> Result<ExemptionKeys, StoreError> {
        let was_marked = known.is_some();
        Ok(ExemptionKeys {
            state: store.state(prefix)?,
            kind,
            entries: known.unwrap_or_default(),
            was_marked,
            awaited: None,
        })
    }

    pub(crate) fn was_marked(&self) -> bool {
        self.was_marked
    }

    /// Waits until the entries may have changed since the last read, and returns them. Retries while etcd fails.
    pub async fn next(&mut self) -> ExemptionMap {
        let mut failures = 0;
        loop {
            match self.read_after_change().await {
                Ok(entries) => return entries,
                Err(error) => tracing::debug!(%error, failures, "cannot watch {} keys", self.kind.word()),
            }
            failures += 1;
            sleep(retry_delay(failures)).await;
        }
    }

    async fn read_after_change(&mut self) -> Result<ExemptionMap, StoreError> {
        if let Some((root, revision)) = self.awaited.take() {
            let mut changes = KeyWatch::of(&self.state.session, &root, revision + 1).await?;
            while changes.next().await?.events().is_empty() {}
        }
        self.read().await
    }

    /// Returns the entries, including those that etcd has lost. These are written back if etcd has the cluster.
    ///
    /// # Errors
    ///
    /// Connection errors.
    pub(crate) async fn read(&mut self) -> Result<ExemptionMap, StoreError> {
        loop {
            let stored = self.state.read(self.kind).await?;
            let (marked_at, has_cluster) = self.read_marker().await?;
            // Another instance has written entries back after they were read.
            if marked_at > Some(stored.revision) {
                continue;
            }
            let mut entries = read_exemptions(&stored);
            let is_lost = marked_at.is_none() && (self.was_marked || !has_cluster);
            let mut lost = if is_lost { self.entries.clone() } else { ExemptionMap::new() };
            lost.retain(|daemon, _| !entries.contains_key(daemon));
            if marked_at.is_none() && has_cluster {
                match self.write_back(&lost, stored.revision).await {
                    Ok(()) => continue,
                    Err(error @ StoreError::Unreachable { .. }) => return Err(error),
                    Err(error) => tracing::debug!(%error, "cannot write {} keys", self.kind.word()),
                }
            }
            entries.extend(lost);
            let keys = &self.state.keys;
            let awaits_load = marked_at.is_none() && !has_cluster;
            let awaited = if awaits_load { keys.last_updated_key() } else { keys.state_root(self.kind) };
            self.awaited = Some((awaited, stored.revision));
            self.was_marked |= marked_at.is_some();
            self.entries.clone_from(&entries);
            return Ok(entries);
        }
    }

    /// Returns the revision at which the marker was created, and whether etcd has a configuration of the cluster.
    async fn read_marker(&self) -> Result<(Option<i64>, bool), StoreError> {
        let keys = [self.state.keys.state_etcd_key(&self.marker()), self.state.keys.last_updated_key()];
        let response = self.state.session.transact(&Txn::new().and_then(keys.map(|key| TxnOp::get(key, None)))).await?;
        let mut created = entries_by_operation(&response).map(|found| Some(found.first()?.create_revision()));
        Ok((created.next().flatten(), created.next().flatten().is_some()))
    }

    /// Writes the `lost` entries and then the marker, unless another client has written one of them after `revision`.
    async fn write_back(&mut self, lost: &ExemptionMap, revision: i64) -> Result<(), StoreError> {
        let changes = lost.iter().map(|(daemon, exemption)| (daemon.clone(), Some(exemption.clone()))).collect();
        if self.state.write_if_unchanged(&write_exemptions(self.kind, &changes), revision, None, None).await? {
            self.state.write(&[(self.marker(), Some(String::new()))].into(), None).await?;
        }
        Ok(())
    }

    fn marker(&self) -> StateKey {
        StateKey { kind: StateKind::Configuration, name: self.kind.word().to_owned(), part: None }
    }
}
