//! Watches a configuration in etcd, and resumes after outages.

use std::collections::BTreeSet;
use std::time::Duration;

use etcd_client::{EventType, WatchResponse};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};

use super::EtcdStore;
use super::changes::KeyWatch;
use super::mirror::{ConfigUpdate, KeyEvent, Lost, Mirror, NotText};
use super::read::{SaveRevisions, load, read_current, read_save_revisions};
use super::session::Session;
use super::timeline::Position;
use crate::config_store::etcd_keys::ClusterKeys;
use crate::config_store::{Snapshot, StoreError};
use crate::util::ExponentialBackoff;

const RETRY_BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: Duration::from_millis(200), max: Duration::from_secs(5) };

/// Shorter etcd outages are not reported. They occur when etcd elects a leader or its only member restarts.
const SHORT_OUTAGE: Duration = Duration::from_secs(3);

/// How long a configuration may be incomplete before that is reported. A save may be in progress.
const INCOMPLETE_GRACE_PERIOD: Duration = Duration::from_secs(5);

/// The maximum number of events queued for a slow receiver. Further changes wait in the connection to etcd.
const QUEUE_LENGTH: usize = 4;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WatchEvent {
    /// The configuration has changed. Several saves in short succession may be one change.
    Changed {
        snapshot: Snapshot,
        /// The sections (first key segments) that may differ from the receiver's previous configuration, or `None` if
        /// any section may differ.
        sections: Option<BTreeSet<String>>,
    },
    /// The configuration cannot be read, for this reason. Reported once per outage, while the watch keeps retrying.
    Unavailable(String),
    /// The configuration can be read again. `Changed` follows if it changed during the outage.
    Available,
    /// etcd responds, but has lost all or part of the configuration. `Changed` follows when it is saved again.
    Lost(Lost),
}

impl EtcdStore {
    /// Watches the configuration of the cluster `prefix` until the receiver is dropped. An etcd outage is reported as
    /// an event and does not end the watch. `seen` is the snapshot that the caller already has. Without it, the first
    /// event is the current configuration. Key changes are applied incrementally, so even a large configuration is
    /// ready as soon as its save completes.
    ///
    /// Needs a running tokio runtime.
    ///
    /// # Errors
    ///
    /// [`StoreError::InvalidPrefix`]
    pub fn watch(&self, prefix: &str, seen: Option<Snapshot>) -> Result<mpsc::Receiver<WatchEvent>, StoreError> {
        let (events, receiver) = mpsc::channel(QUEUE_LENGTH);
        let keys = ClusterKeys::new(prefix)?;
        let mirror = seen.as_ref().map(Mirror::of_snapshot);
        let seen = seen.map(|snapshot| snapshot.revision);
        let watch = Watch {
            store: self.clone(),
            keys,
            seen,
            position: self.timeline().position(),
            mirror,
            is_available: true,
            events,
        };
        tokio::spawn(watch.run());
        Ok(receiver)
    }
}

struct Watch {
    store: EtcdStore,
    keys: ClusterKeys,
    /// The revision of the snapshot that the receiver has.
    seen: Option<i64>,
    /// The position of etcd when the watch last caught up.
    position: Position,
    /// A copy of what etcd holds. Without it, the whole configuration is read for each change.
    mirror: Option<Mirror>,
    /// The availability of etcd that was last reported to the receiver.
    is_available: bool,
    events: mpsc::Sender<WatchEvent>,
}

/// The reason why a watch stopped.
pub(super) enum Stop {
    ReceiverGone,
    Failed(StoreError),
}

impl From<StoreError> for Stop {
    fn from(error: StoreError) -> Stop {
        Stop::Failed(error)
    }
}

impl Watch {
    async fn run(mut self) {
        let mut failures = 0;
        let mut followed_at = Instant::now();
        let receiver = self.events.clone();
        loop {
            let mut was_following = false;
            let stop = tokio::select! {
                () = receiver.closed() => return,
                Err(stop) = self.follow(&mut was_following) => stop,
            };
            let Stop::Failed(error) = stop else { return };
            if was_following {
                // A broken connection is not an outage yet, because the next attempt may succeed immediately.
                failures = 0;
                followed_at = Instant::now();
            } else if self.is_available && followed_at.elapsed() > SHORT_OUTAGE {
                self.is_available = false;
                if self.events.send(WatchEvent::Unavailable(error.message_with_reload_hint())).await.is_err() {
                    return;
                }
            }
            tracing::debug!(cluster = self.keys.prefix(), %error, failures, "the configuration watch failed");
            failures += 1;
            tokio::select! {
                () = receiver.closed() => return,
                () = sleep(retry_delay(failures)) => {}
            }
        }
    }

    /// Delivers the current configuration if the receiver does not have it, then every change, until an error occurs.
    /// Sets `was_following` once the watch is established.
    async fn follow(&mut self, was_following: &mut bool) -> Result<!, Stop> {
        let session = self.store.session();
        let (update, begin) = self.catch_up(&session).await?;
        let mut changes = KeyWatch::of(&session, self.keys.root(), begin).await?;
        *was_following = true;
        if !self.is_available {
            self.is_available = true;
            self.send(WatchEvent::Available).await?;
        }
        self.deliver(update).await?;
        let mut reported = None;
        loop {
            if let Some(mirror) = &mut self.mirror {
                mirror.pack();
            }
            let lost = if self.seen.is_some() { self.mirror.as_ref().and_then(Mirror::lost) } else { None };
            let change = tokio::select! {
                change = changes.next() => change,
                () = sleep(INCOMPLETE_GRACE_PERIOD), if lost != reported => {
                    reported = lost;
                    if let Some(lost) = lost {
                        self.send(WatchEvent::Lost(lost)).await?;
                    }
                    continue;
                }
            };
            // After a cancellation, the missed events may be compacted, so the mirror must be rebuilt from a full read.
            self.mirror.take_if(|_| changes.is_cancelled);
            let change = change?;
            let update = match self
                .mirror
                .as_mut()
                .map(|mirror| mirror.apply(&self.keys, change.events().iter().filter_map(KeyEvent::of)))
            {
                Some(Ok(update)) => update,
                Some(Err(NotText)) | None => {
                    self.mirror = None;
                    self.load_if_saved(&session, &change).await?
                }
            };
            self.deliver(update).await?;
        }
    }

    /// Returns the current configuration if the receiver does not have it, and the revision at which to start the
    /// watch.
    async fn catch_up(&mut self, session: &Session) -> Result<(Option<ConfigUpdate>, i64), StoreError> {
        let SaveRevisions { last_save: saved, current: now } = read_save_revisions(session, &self.keys).await?;
        // A snapshot that is restored with `--bump-revision` shows only in an older save.
        if saved.is_some() && saved < self.seen {
            session.timeline().rewind(self.position, now);
        }
        let previous = std::mem::replace(&mut self.position, session.timeline().position());
        if previous.rewinds != self.position.rewinds {
            // The same revision may now stand for another configuration.
            self.seen = self.seen.and(Some(0));
            self.mirror = None;
        }
        if saved.is_some()
            && saved != self.seen
            && let Some(snapshot) = load(session, &self.keys).await?
        {
            self.mirror = Some(Mirror::of_snapshot(&snapshot));
            let begin = snapshot.revision + 1;
            return Ok((Some(ConfigUpdate { snapshot, sections: None }), begin));
        }
        // The mirror is kept only if it ends with the last save: in the middle of a save, a restored etcd may hold
        // other keys.
        if let Some(mirror) = self.mirror.take_if(|mirror| saved == Some(mirror.revision())) {
            let begin = mirror.revision() + 1;
            self.mirror = Some(mirror);
            return Ok((None, begin));
        }
        self.mirror = match read_current(session, &self.keys, |_| {}).await {
            Ok(contents) if contents.last_updated == saved => Some(Mirror::of_contents(contents)),
            // Either a save has completed meanwhile and has yet to be delivered, or a key is not valid UTF-8. The
            // latter is an error only once it is saved, because it may be corrected before then.
            Ok(_) | Err(StoreError::NotText { .. }) => None,
            Err(error) => return Err(error),
        };
        Ok((None, self.mirror.as_ref().map_or(now, Mirror::revision) + 1))
    }

    /// Loads the configuration if `change` completes a save. Used when there is no mirror.
    async fn load_if_saved(
        &mut self,
        session: &Session,
        change: &WatchResponse,
    ) -> Result<Option<ConfigUpdate>, StoreError> {
        let last_updated = self.keys.last_updated_key();
        let saves = |event: &etcd_client::Event| {
            let is_put = event.event_type() == EventType::Put;
            is_put && event.kv().is_some_and(|entry| entry.key() == last_updated.as_bytes())
        };
        if !change.events().iter().any(saves) {
            return Ok(None);
        }
        let snapshot = load(session, &self.keys).await?;
        self.mirror = snapshot.as_ref().map(Mirror::of_snapshot);
        Ok(snapshot.map(|snapshot| ConfigUpdate { snapshot, sections: None }))
    }

    async fn deliver(&mut self, update: Option<ConfigUpdate>) -> Result<(), Stop> {
        let Some(ConfigUpdate { snapshot, sections }) = update else { return Ok(()) };
        self.seen = Some(snapshot.revision);
        self.send(WatchEvent::Changed { snapshot, sections }).await
    }

    async fn send(&self, event: WatchEvent) -> Result<(), Stop> {
        self.events.send(event).await.map_err(|_| Stop::ReceiverGone)
    }
}

/// Returns the backoff after a number of consecutive failures. Jitter keeps instances from retrying simultaneously.
pub(super) fn retry_delay(failures: u32) -> Duration {
    RETRY_BACKOFF.delay(failures).mul_f64(rand::random_range(0.5..=1.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_delay_grows_up_to_a_limit() {
        for (failures, longest_ms) in [(1, 200), (2, 400), (4, 1_600), (10, 5_000), (u32::MAX, 5_000)] {
            let longest = Duration::from_millis(longest_ms);
            assert!((longest / 2..=longest).contains(&retry_delay(failures)), "{failures}");
        }
    }
}
