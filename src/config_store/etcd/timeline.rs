//! Notices that etcd has gone back in time, because it was restored from a snapshot or has lost its data.

use std::sync::{Mutex, MutexGuard, PoisonError};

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
}

impl Timeline {
    pub(crate) fn position(&self) -> Position {
        *self.lock()
    }

    /// Records a revision that an earlier run has seen.
    pub(crate) fn recall(&self, revision: i64) {
        self.lock().revision = revision;
    }

    /// Records the `revision` of a linearizable read that was sent at the position `sent`.
    pub(super) fn observe(&self, sent: Position, revision: i64) {
        if revision < sent.revision {
            return self.rewind(sent, revision);
        }
        let mut position = self.lock();
        if position.rewinds == sent.rewinds {
            position.revision = position.revision.max(revision);
        }
    }

    /// Reports that etcd has gone back after the position `since`, unless another read has noticed that first.
    pub(super) fn rewind(&self, since: Position, revision: i64) {
        let mut position = self.lock();
        if position.rewinds == since.rewinds {
            *position = Position { revision, rewinds: since.rewinds + 1 };
            ClusterEvent::from(EtcdWentBack {}).log();
        }
    }

    fn lock(&self) -> MutexGuard<'_, Position> {
        // No update can panic halfway.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
