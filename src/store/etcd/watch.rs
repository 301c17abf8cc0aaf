//! Follows a configuration through changes and outages.

use std::collections::BTreeSet;
use std::convert::Infallible;

use std::time::Duration;

use etcd_client::{EventType, WatchResponse};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};

use super::EtcdStore;
use super::changes::Changes;
use super::mirror::{KeyEvent, Lost, Mirror, News, NotText};
use super::read::{LastUpdated, last_updated, load, read_now};
use super::session::Session;
use crate::notation::ExponentialBackoff;
use crate::store::etcd_keys::ClusterKeys;
use crate::store::{Snapshot, StoreError};

const RETRY_BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: Duration::from_millis(200), max: Duration::from_secs(5) };

/// A shorter outage is not told: etcd elects a leader, or its only member is restarted.
const SHORT_OUTAGE: Duration = Duration::from_secs(3);

/// How long a configuration may be incomplete before that is told: somebody may be saving it.
const SAVING: Duration = Duration::from_secs(5);

/// The most events that wait for a slow receiver. Further changes wait in the connection to etcd.
const QUEUE_LENGTH: usize = 4;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WatchEvent {
    /// The configuration has changed. Several saves in short succession may be one change.
    Changed {
        snapshot: Snapshot,
        /// The sections (first steps of keys) that may differ from the configuration that the receiver had before;
        /// `None` if any may.
        sections: Option<BTreeSet<String>>,
    },
    /// The configuration cannot be read, for this reason. This is reported once; the watch goes on trying.
    Unavailable(String),
    /// The configuration can be read again. What has changed meanwhile follows.
    Available,
    /// etcd answers, and holds the configuration no more, or only a part of it. `Changed` follows when it is saved again.
    Lost(Lost),
}

impl EtcdStore {
    /// Follows the configuration of the cluster `prefix` until the receiver is dropped; an outage of etcd is an event,
    /// not an end. `seen` is the snapshot that the caller already has; without it, the first event is the present
    /// configuration. Each changed key is taken in as soon as etcd reports it. So a configuration is ready as soon as
    /// its save is complete, however large it is.
    ///
    /// Needs a running tokio runtime.
    ///
    /// # Errors
    ///
    /// [`StoreError::InvalidPrefix`]
    pub fn watch(&self, prefix: &str, seen: Option<Snapshot>) -> Result<mpsc::Receiver<WatchEvent>, StoreError> {
        let (events, receiver) = mpsc::channel(QUEUE_LENGTH);
        let (keys, store) = (ClusterKeys::new(prefix)?, self.clone());
        let mirror = seen.as_ref().map(Mirror::of_snapshot);
        let seen = seen.map(|snapshot| snapshot.revision);
        let watch = Watch { store: self.clone(), keys, seen, mirror, is_available: true, events };
        tokio::spawn(async move {
            tokio::select! {
                () = watch.run() => {}
                // A watch lasts for months over one connection, and certificates end meanwhile.
                () = store.etcd.look_after_certificates() => {}
            }
        });
        Ok(receiver)
    }
}

struct Watch {
    store: EtcdStore,
    keys: ClusterKeys,
    /// The revision of the snapshot that the receiver has.
    seen: Option<i64>,
    /// A copy of what etcd holds. Without it, the whole configuration is read for each change.
    mirror: Option<Mirror>,
    /// The last thing that the receiver was told about etcd: whether it is available.
    is_available: bool,
    events: mpsc::Sender<WatchEvent>,
}

/// Why changes are followed no further.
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
                // A broken connection is not an outage yet: the next member, or the same one, may answer at once.
                failures = 0;
                followed_at = Instant::now();
            } else if self.is_available && followed_at.elapsed() > SHORT_OUTAGE {
                self.is_available = false;
                if self.events.send(WatchEvent::Unavailable(error.while_running())).await.is_err() {
                    return;
                }
            }
            tracing::debug!(cluster = self.keys.prefix(), %error, failures, "the configuration watch failed");
            failures += 1;
            tokio::select! {
                () = receiver.closed() => return,
                () = sleep(pause(failures)) => {}
            }
        }
    }

    /// Delivers the configuration if the receiver has another one, then every change, until something fails. Sets
    /// `was_following` as soon as no change can be missed any more.
    async fn follow(&mut self, was_following: &mut bool) -> Result<Infallible, Stop> {
        let session = self.store.session();
        let (news, begin) = self.catch_up(&session).await?;
        let mut changes = Changes::of(&session, self.keys.root(), begin).await?;
        *was_following = true;
        if !self.is_available {
            self.is_available = true;
            self.tell(WatchEvent::Available).await?;
        }
        self.deliver(news).await?;
        let mut told = None;
        loop {
            if let Some(mirror) = &mut self.mirror {
                mirror.fold();
            }
            let lost = self.mirror.as_ref().and_then(Mirror::lost).filter(|_| self.seen.is_some());
            let change = tokio::select! {
                change = changes.next() => change,
                () = sleep(SAVING), if lost != told => {
                    told = lost;
                    if let Some(lost) = lost {
                        self.tell(WatchEvent::Lost(lost)).await?;
                    }
                    continue;
                }
            };
            // etcd may no longer know what has happened since, but it knows the present content.
            self.mirror.take_if(|_| changes.is_cancelled);
            let change = change?;
            let news = match self
                .mirror
                .as_mut()
                .map(|mirror| mirror.apply(&self.keys, change.events().iter().filter_map(KeyEvent::of)))
            {
                Some(Ok(news)) => news,
                Some(Err(NotText)) | None => {
                    self.mirror = None;
                    self.read_what_is_saved(&session, &change).await?
                }
            };
            self.deliver(news).await?;
        }
    }

    /// Returns the configuration if the receiver has another one, and the revision from which changes have to be
    /// followed.
    async fn catch_up(&mut self, session: &Session) -> Result<(Option<News>, i64), StoreError> {
        let LastUpdated { saved, now } = last_updated(session, &self.keys).await?;
        // Any other revision counts, not only a newer one: an etcd restored from a backup has gone back in time.
        if saved.is_some()
            && saved != self.seen
            && let Some(snapshot) = load(session, &self.keys).await?
        {
            self.mirror = Some(Mirror::of_snapshot(&snapshot));
            let begin = snapshot.revision + 1;
            return Ok((Some(News { snapshot, sections: None }), begin));
        }
        // The mirror is kept only if it ends with the last save: in the middle of a save, a restored etcd may hold
        // other keys.
        if let Some(mirror) = self.mirror.take_if(|mirror| saved == Some(mirror.revision())) {
            let begin = mirror.revision() + 1;
            self.mirror = Some(mirror);
            return Ok((None, begin));
        }
        self.mirror = match read_now(session, &self.keys, None, |_| {}).await {
            Ok(contents) if contents.last_updated == saved => Some(Mirror::of_contents(contents)),
            // Either a save has been completed meanwhile, and is yet to be delivered. Or something is not text: this is
            // an error once it is saved, but somebody may be about to correct it.
            Ok(_) | Err(StoreError::NotText { .. }) => None,
            Err(error) => return Err(error),
        };
        Ok((None, self.mirror.as_ref().map_or(now, Mirror::revision) + 1))
    }

    /// Without a mirror: reads the configuration if the change completes a save.
    async fn read_what_is_saved(
        &mut self,
        session: &Session,
        change: &WatchResponse,
    ) -> Result<Option<News>, StoreError> {
        let last_updated = self.keys.last_updated();
        let saves = |event: &etcd_client::Event| {
            let is_put = event.event_type() == EventType::Put;
            is_put && event.kv().is_some_and(|entry| entry.key() == last_updated.as_bytes())
        };
        if !change.events().iter().any(saves) {
            return Ok(None);
        }
        let snapshot = load(session, &self.keys).await?;
        self.mirror = snapshot.as_ref().map(Mirror::of_snapshot);
        Ok(snapshot.map(|snapshot| News { snapshot, sections: None }))
    }

    async fn deliver(&mut self, news: Option<News>) -> Result<(), Stop> {
        let Some(News { snapshot, sections }) = news else { return Ok(()) };
        self.seen = Some(snapshot.revision);
        self.tell(WatchEvent::Changed { snapshot, sections }).await
    }

    async fn tell(&self, event: WatchEvent) -> Result<(), Stop> {
        self.events.send(event).await.map_err(|_| Stop::ReceiverGone)
    }
}

/// The pause after so many failures in a row. It varies at random, so that many instances do not come back at the same
/// moment.
pub(super) fn pause(failures: u32) -> Duration {
    RETRY_BACKOFF.delay(failures).mul_f64(rand::random_range(0.5..=1.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_grow_up_to_a_limit() {
        for (failures, longest_ms) in [(1, 200), (2, 400), (4, 1_600), (10, 5_000), (u32::MAX, 5_000)] {
            let longest = Duration::from_millis(longest_ms);
            assert!((longest / 2..=longest).contains(&pause(failures)), "{failures}");
        }
    }
}
