//! Notices that the revisions of etcd no longer continue those that maestro has seen: etcd was restored from a snapshot,
//! has lost its data, or has been replaced by another cluster.

use std::sync::{Mutex, MutexGuard, PoisonError};

use etcd_client::GetResponse;

use crate::report::ClusterEvent;
use crate::report::catalog::events::service::EtcdWentBack;

#[derive(Debug, Default)]
pub(crate) struct Timeline(Mutex<Position>);

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Position {
    /// The highest revision that etcd has shown since it last went back.
    pub(crate) revision: i64,
    /// How often etcd has gone back.
    pub(crate) rewinds: u32,
    /// The ID of the etcd cluster, once it has responded.
    cluster_id: Option<u64>,
}

impl Position {
    fn restart_at(&mut self, revision: i64, is_other_cluster: bool) {
        (self.revision, self.rewinds) = (revision, self.rewinds + 1);
        ClusterEvent::from(EtcdWentBack { is_other_cluster }).log();
    }
}

impl Timeline {
    pub(crate) fn position(&self) -> Position {
        *self.lock()
    }

    /// Records a revision that an earlier run has seen.
    pub(crate) fn recall(&self, revision: i64) {
        self.lock().revision = revision;
    }

    /// Reports a rewind if the newest save is older than the one that the previous run has applied. Other writes can
    /// have raised the revision of a restored etcd beyond the recalled one.
    pub(crate) fn compare_saves(&self, applied: i64, newest: i64) {
        let position = self.position();
        if newest < applied && position.rewinds == 0 {
            self.rewind(position, position.revision);
        }
    }

    /// Records the response to a linearizable read that was sent at the position `sent`.
    pub(super) fn observe(&self, sent: Position, response: &GetResponse) {
        let Some(header) = response.header() else { return };
        let (revision, cluster_id) = (header.revision(), Some(header.cluster_id()));
        let mut position = self.lock();
        if position.rewinds != sent.rewinds {
            return;
        }
        let is_other_cluster = position.cluster_id.is_some() && position.cluster_id != cluster_id;
        position.cluster_id = cluster_id;
        if is_other_cluster || revision < sent.revision {
            position.restart_at(revision, is_other_cluster);
        } else {
            position.revision = position.revision.max(revision);
        }
    }

    /// Reports that etcd has gone back after the position `since`, unless another read has noticed that first.
    pub(super) fn rewind(&self, since: Position, revision: i64) {
        let mut position = self.lock();
        if position.rewinds == since.rewinds {
            position.restart_at(revision, false);
        }
    }

    fn lock(&self) -> MutexGuard<'_, Position> {
        // No update can panic halfway.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
