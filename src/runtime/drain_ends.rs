//! Holds the `--until-up` drains that the controller has ended, until they are removed from the store.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

use super::checkpoint_writer::WriteFence;
use crate::config::model::{Exemption, ExemptionMap};
use crate::config_store::FencingToken;
use crate::util::Name;

#[derive(Debug, Clone, Default)]
pub struct DrainEnds {
    pending: Arc<Mutex<Pending>>,
    changed: Arc<Notify>,
}

#[derive(Debug, Default)]
struct Pending {
    drains: ExemptionMap,
    write_fence: WriteFence,
}

impl DrainEnds {
    pub(super) fn add(&self, daemon: Name, drain: Exemption) {
        self.pending().drains.insert(daemon, drain);
        self.changed.notify_one();
    }

    pub(super) fn set_write_fence(&self, write_fence: &WriteFence) {
        let mut pending = self.pending();
        if pending.write_fence != *write_fence {
            pending.write_fence = write_fence.clone();
            self.changed.notify_one();
        }
    }

    pub(super) async fn changed(&self) {
        self.changed.notified().await;
    }

    /// Forgets the drains that the store no longer has.
    pub(super) fn retain(&self, stored: &ExemptionMap) {
        self.pending().drains.retain(|daemon, drain| stored.get(daemon) == Some(drain));
    }

    pub(super) fn is_due(&self) -> bool {
        let pending = self.pending();
        !pending.drains.is_empty() && pending.write_fence != WriteFence::Blocked
    }

    /// Removes the ended drains from `stored`, if this instance may write. Returns the token that the write needs.
    pub(super) fn remove_from(&self, stored: &mut ExemptionMap) -> Option<FencingToken> {
        let pending = self.pending();
        let token = match &pending.write_fence {
            WriteFence::Blocked => return None,
            WriteFence::Alone => None,
            WriteFence::Token(token) => Some(token.clone()),
        };
        stored.retain(|daemon, drain| pending.drains.get(daemon) != Some(drain));
        token
    }

    fn pending(&self) -> MutexGuard<'_, Pending> {
        // No update can panic halfway.
        self.pending.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_ended_drain_is_removed_and_only_with_the_right_to_write() {
        let since = |ms| Exemption { since_ms: Some(ms), until_up: true, ..Exemption::default() };
        let ends = DrainEnds::default();
        ends.add("ended".into(), since(1));
        ends.add("drained-again".into(), since(1));
        let mut stored = ExemptionMap::from([("ended".into(), since(1)), ("drained-again".into(), since(2))]);

        ends.set_write_fence(&WriteFence::Blocked);
        ends.remove_from(&mut stored);
        assert_eq!(stored.len(), 2);

        let token = FencingToken { key: "live".into(), create_revision: 7 };
        ends.set_write_fence(&WriteFence::Token(token.clone()));
        assert_eq!(ends.remove_from(&mut stored), Some(token));
        assert_eq!(stored, [("drained-again".into(), since(2))].into());
    }
}
