//! Follows what the other members publish.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::Arc;

use etcd_client::{EventType, WatchResponse};
use tokio::sync::{Notify, mpsc};
use tokio::time::sleep;

use super::{Own, Place, Publication, Topic};
use crate::store::etcd::changes::Changes;
use crate::store::etcd::pages::read_all;
use crate::store::etcd::session::Session;
use crate::store::etcd::watch::{Stop, pause};

pub(super) struct Follower {
    session: Session,
    own: Own,
    /// Wakes the keeper, so that it reads which members are alive.
    look: Arc<Notify>,

    publications: mpsc::Sender<Publication>,
    /// The published texts that etcd has, by key.
    texts: BTreeMap<String, String>,
    /// The keys whose last change has not been reported yet.
    untold: BTreeSet<String>,
}

impl Follower {
    pub(super) fn new(
        session: Session,
        own: Own,
        look: Arc<Notify>,

        publications: mpsc::Sender<Publication>,
    ) -> Follower {
        let (texts, untold) = (BTreeMap::new(), BTreeSet::new());
        Follower { session, own, look, publications, texts, untold }
    }

    pub(super) async fn run(mut self) {
        let mut failures = 0;
        loop {
            let mut was_complete = false;
            let Err(Stop::Failed(error)) = self.follow(&mut was_complete).await else { return };
            tracing::debug!(%error, "cannot watch the other maestro instances in etcd");
            failures = if was_complete { 1 } else { failures + 1 };
            sleep(pause(failures)).await;
        }
    }

    /// Reports everything that is not known yet, then every change.
    async fn follow(&mut self, was_complete: &mut bool) -> Result<Infallible, Stop> {
        let revision = self.read_all().await?;
        let mut changes = Changes::of(&self.session, &self.own.keys.instances(), revision + 1).await?;
        *was_complete = true;
        loop {
            self.take_in(&changes.next().await?).await?;
        }
    }

    /// Reads everything at one revision, which it returns, and reports what differs from what was known.
    async fn read_all(&mut self) -> Result<i64, Stop> {
        let (entries, revision) = read_all(&self.session, &self.own.keys.instances()).await?;
        let mut found: BTreeMap<String, String> = BTreeMap::new();
        for (key, text) in entries.into_iter().map(etcd_client::KeyValue::into_key_value) {
            if let (Ok(key), Ok(text)) = (String::from_utf8(key), String::from_utf8(text))
                && matches!(self.own.place(&key), Some(Place::Published { .. }))
            {
                found.insert(key, text);
            }
        }
        // Members may have come or gone unnoticed.
        self.look.notify_one();
        let known = std::mem::replace(&mut self.texts, found);
        let is_other = |key: &&String| known.get(*key) != self.texts.get(*key);
        self.untold.extend(known.keys().chain(self.texts.keys()).filter(is_other).cloned());
        self.tell_changes().await?;
        Ok(revision)
    }

    async fn take_in(&mut self, change: &WatchResponse) -> Result<(), Stop> {
        for event in change.events() {
            let Some(entry) = event.kv() else { continue };
            let Ok(key) = std::str::from_utf8(entry.key()) else { continue };
            match self.own.place(key) {
                Some(Place::Live(_)) => self.look.notify_one(),
                Some(Place::Published { .. }) => {
                    if event.event_type() == EventType::Put {
                        let text = String::from_utf8_lossy(entry.value()).into_owned();
                        self.texts.insert(key.to_owned(), text);
                    } else {
                        self.texts.remove(key);
                    }
                    self.untold.insert(key.to_owned());
                }
                None => {}
            }
        }
        self.tell_changes().await
    }

    async fn tell_changes(&mut self) -> Result<(), Stop> {
        while let Some(key) = self.untold.first().cloned() {
            if let Some(Place::Published { member, topic }) = self.own.place(&key)
                // The word of this member on itself is in force when the others can read it.
                && (member != self.own.me || topic == Topic::Itself)
            {
                let value = self.texts.get(&key).and_then(|text| serde_json::from_str(text).ok());
                let told = self.publications.send(Publication { member, topic, value }).await;
                told.map_err(|_| Stop::ReceiverGone)?;
            }
            // Only now, because this may be cancelled while it waits, and then begins anew.
            self.untold.remove(&key);
        }
        Ok(())
    }
}
