//! Watches etcd for the values that maestro instances publish, and forwards the changes to a channel.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use etcd_client::{EventType, WatchResponse};
use tokio::sync::{Notify, mpsc};
use tokio::time::sleep;

use super::{LocalMember, MemberKey, Publication, Topic};
use crate::config_store::etcd::changes::KeyWatch;
use crate::config_store::etcd::pages::read_all;
use crate::config_store::etcd::session::Session;
use crate::config_store::etcd::watch::{Stop, retry_delay};

pub(super) struct Follower {
    session: Session,
    own: LocalMember,
    /// Wakes the keep-alive task, so that it reads which maestro instances are alive.
    membership_changed: Arc<Notify>,
    /// Wakes the publisher after an interruption, during which etcd may have been restored from a snapshot.
    reconnected: Arc<Notify>,
    publications: mpsc::Sender<Publication>,
    /// A copy of the values that the maestro instances have published, by etcd key.
    published_by_key: BTreeMap<String, String>,
    /// The etcd keys whose last change has not been sent to `publications` yet.
    unreported_keys: BTreeSet<String>,
}

impl Follower {
    pub(super) fn new(
        session: Session,
        own: LocalMember,
        membership_changed: Arc<Notify>,
        reconnected: Arc<Notify>,
        publications: mpsc::Sender<Publication>,
    ) -> Follower {
        Follower {
            session,
            own,
            membership_changed,
            reconnected,
            publications,
            published_by_key: BTreeMap::new(),
            unreported_keys: BTreeSet::new(),
        }
    }

    pub(super) async fn run(mut self) {
        let mut failures = 0;
        loop {
            let mut was_watching = false;
            let Err(Stop::Failed(error)) = self.follow(&mut was_watching).await else { return };
            tracing::debug!(%error, "cannot watch the other maestro instances in etcd");
            failures = if was_watching { 1 } else { failures + 1 };
            sleep(retry_delay(failures)).await;
        }
    }

    /// Reports the changes that were missed, then every new change. Sets `was_watching` once the watch is established.
    async fn follow(&mut self, was_watching: &mut bool) -> Result<!, Stop> {
        let revision = self.read_all().await?;
        let mut changes = KeyWatch::of(&self.session, &self.own.keys.instances_root(), revision + 1).await?;
        *was_watching = true;
        self.reconnected.notify_one();
        loop {
            self.apply(&changes.next().await?).await?;
        }
    }

    /// Reads all published values, reports those that differ from the copy, and returns the revision of the read.
    async fn read_all(&mut self) -> Result<i64, Stop> {
        let (entries, revision) = read_all(&self.session, &self.own.keys.instances_root()).await?;
        let mut found: BTreeMap<String, String> = BTreeMap::new();
        for (key, text) in entries.into_iter().map(etcd_client::KeyValue::into_key_value) {
            if let (Ok(key), Ok(text)) = (String::from_utf8(key), String::from_utf8(text))
                && matches!(self.own.parse_key(&key), Some(MemberKey::Published { .. }))
            {
                found.insert(key, text);
            }
        }
        // Members may have joined or left while there was no watch.
        self.membership_changed.notify_one();
        let known = std::mem::replace(&mut self.published_by_key, found);
        let has_changed = |key: &&String| known.get(*key) != self.published_by_key.get(*key);
        self.unreported_keys.extend(known.keys().chain(self.published_by_key.keys()).filter(has_changed).cloned());
        self.report_changes().await?;
        Ok(revision)
    }

    async fn apply(&mut self, change: &WatchResponse) -> Result<(), Stop> {
        for event in change.events() {
            let Some(entry) = event.kv() else { continue };
            let Ok(key) = std::str::from_utf8(entry.key()) else { continue };
            match self.own.parse_key(key) {
                Some(MemberKey::Live(_)) => self.membership_changed.notify_one(),
                Some(MemberKey::Published { .. }) => {
                    if event.event_type() == EventType::Put {
                        let text = String::from_utf8_lossy(entry.value()).into_owned();
                        self.published_by_key.insert(key.to_owned(), text);
                    } else {
                        self.published_by_key.remove(key);
                    }
                    self.unreported_keys.insert(key.to_owned());
                }
                None => {}
            }
        }
        self.report_changes().await
    }

    async fn report_changes(&mut self) -> Result<(), Stop> {
        while let Some(key) = self.unreported_keys.first().cloned() {
            if let Some(MemberKey::Published { member, topic }) = self.own.parse_key(&key)
                // This member's own record is reported too, because it takes effect only when the others can read it.
                && (member != self.own.me || topic == Topic::Itself)
            {
                let value = self.published_by_key.get(&key).and_then(|text| serde_json::from_str(text).ok());
                let sent = self.publications.send(Publication { member, topic, value }).await;
                sent.map_err(|_| Stop::ReceiverGone)?;
            }
            // Remove the key only after sending, because this future may be cancelled while it waits and then
            // restarted.
            self.unreported_keys.remove(&key);
        }
        Ok(())
    }
}
