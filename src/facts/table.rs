//! Where all parts of maestro state their facts, and where these are asked for.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use super::asked::selected;
use super::event::now_ms;
use super::recent::{Joint, Noted, Recent};
use super::{Asked, Fact, LOG_ONLY, LoggedEvent};
use crate::notation::excerpt;

/// If the same happens to more daemons than this at about the same time, the log has one line for the rest.
const TOLD_SINGLY: usize = 5;
/// When this line comes.
const ROUNDED_UP: Duration = Duration::from_secs(10);
/// How long the events of other instances are waited for.
const RENEWING: Duration = Duration::from_secs(2);

/// The facts that last, and the last events. All clones of this handle share them.
#[derive(Debug, Clone, Default)]
pub struct Facts(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    /// By their keys: what the parts of maestro state of themselves, and what lasts in the cluster.
    lasting: Mutex<BTreeMap<String, Fact>>,
    in_cluster: Mutex<BTreeMap<String, Fact>>,
    recent: Mutex<Recent>,
    /// The calls that people have had, as `status` writes them, and whether they are to be written.
    told: Mutex<(Option<String>, bool)>,
    /// There is something that has not been written.
    changed: Notify,
    /// A client asks for what other instances have noted.
    wanted: Notify,
    /// Now it is known.
    renewed: Notify,
}

/// Takes in the statements of the parts of maestro.
impl Facts {
    /// Something lasts from now on, under a key that its part chooses. It is told once, however often this is called.
    pub fn begin(&self, key: &str, fact: Fact) {
        let since_ms = Some(self.get(key).and_then(|known| known.since_ms).unwrap_or_else(now_ms));
        let fact = Fact { key: key.to_owned(), since_ms, ..fact };
        if lock(&self.0.lasting).insert(key.to_owned(), fact.clone()).is_none() {
            self.happened(fact);
        }
    }

    /// Something is over. That is told if it lasted.
    pub fn end(&self, key: &str, over: impl Into<String>) {
        if lock(&self.0.lasting).remove(key).is_some() {
            self.happened(Fact::news(over));
        }
    }

    /// Something is over, or told otherwise from now on.
    pub fn forget(&self, key: &str) {
        lock(&self.0.lasting).remove(key);
    }

    /// All that lasts in the cluster, in place of what did before. What is new is told.
    pub fn hold(&self, all: BTreeMap<String, Fact>) {
        let before = std::mem::replace(&mut *lock(&self.0.in_cluster), all.clone());
        all.into_iter().filter(|(key, _)| !before.contains_key(key)).for_each(|(_, fact)| self.happened(fact));
    }

    /// Something has happened: it is noted and logged now. Thousands of daemons with the same trouble take a few lines of
    /// the log.
    pub fn happened(&self, fact: Fact) {
        let noted = self.note(LoggedEvent::from(&fact));
        match noted.joined {
            0..TOLD_SINGLY => log(fact.is_warning(), &fact.in_log()),
            TOLD_SINGLY => {
                let facts = self.clone();
                tokio::spawn(async move {
                    sleep(ROUNDED_UP).await;
                    let event = lock(&facts.0.recent).again(noted);
                    if let Some(LoggedEvent { is_warning, text, daemons, .. }) = event {
                        log(is_warning, &format!("{text}: {}", excerpt(&daemons.folded())));
                    }
                });
            }
            _ => {}
        }
    }

    /// Notes an event that is told elsewhere.
    pub(super) fn note(&self, event: LoggedEvent) -> Noted {
        let noted = lock(&self.0.recent).note(event);
        self.0.changed.notify_one();
        noted
    }
}

fn log(is_warning: bool, text: &str) {
    match is_warning {
        true => warn!(target: LOG_ONLY, "{text}"),
        false => info!(target: LOG_ONLY, "{text}"),
    }
}

/// Answers questions.
impl Facts {
    /// The fact that lasts under a key.
    pub fn get(&self, key: &str) -> Option<Fact> {
        lock(&self.0.lasting).get(key).cloned()
    }

    /// All facts that last, the oldest first.
    pub fn lasting(&self) -> Vec<Fact> {
        let mut all: Vec<Fact> = lock(&self.0.lasting).values().cloned().collect();
        all.extend(lock(&self.0.in_cluster).values().cloned());
        all.sort_by_key(|fact| fact.since_ms);
        all
    }

    /// The events since some time ago, the oldest first; with `asked`, only those that concern it.
    pub fn since(&self, ago: Duration, asked: Option<&Asked>) -> Vec<LoggedEvent> {
        // Looking through thousands of names takes a while. Meanwhile, events can be noted.
        let all = lock(&self.0.recent).all();
        let is_selected = selected(ago, asked);
        all.iter().filter(|noted| is_selected(&noted.event)).map(Joint::told).collect()
    }

    /// The events that this instance has noted itself since some time ago.
    pub fn own_since(&self, ago: Duration) -> Vec<Arc<LoggedEvent>> {
        let is_selected = selected(ago, None);
        lock(&self.0.recent).own().filter(|event| is_selected(event)).cloned().collect()
    }

    /// Resolves when there is something to write.
    pub async fn changed(&self) {
        self.0.changed.notified().await;
    }

    /// Has the events of other instances read anew, and waits for them, but not for long.
    pub async fn renew(&self) {
        let renewed = self.0.renewed.notified();
        self.0.wanted.notify_one();
        // If it takes longer, what was known of them before has to do.
        let _ = timeout(RENEWING, renewed).await;
    }

    /// Resolves when the events of other instances are to be read anew.
    pub async fn wanted(&self) {
        self.0.wanted.notified().await;
    }

    /// Takes in what other instances have noted; `None` if it could not be read.
    pub fn take_others(&self, others: Option<Vec<LoggedEvent>>) {
        if let Some(others) = others {
            lock(&self.0.recent).take_others(others);
        }
        self.0.renewed.notify_waiters();
    }

    /// The events that are new or have changed since the last call, each with its number.
    pub fn take_unwritten(&self) -> Vec<(u16, LoggedEvent)> {
        let unwritten = lock(&self.0.recent).take_unwritten();
        unwritten.into_iter().map(|(number, event)| (number, event.told())).collect()
    }

    /// The events of these numbers could not be written.
    pub fn not_written(&self, numbers: &BTreeSet<u16>) {
        lock(&self.0.recent).not_written(numbers);
        self.0.changed.notify_one();
    }

    /// The calls that people have had, as `status` writes them.
    pub fn told(&self) -> Option<String> {
        lock(&self.0.told).0.clone()
    }

    pub fn recall_told(&self, told: String) {
        *lock(&self.0.told) = (Some(told), false);
    }

    pub fn note_told(&self, told: String) {
        let mut known = lock(&self.0.told);
        if known.0.as_ref() != Some(&told) {
            *known = (Some(told), true);
            self.0.changed.notify_one();
        }
    }

    /// The same, if it has not been written.
    pub fn take_told(&self) -> Option<String> {
        let mut known = lock(&self.0.told);
        std::mem::take(&mut known.1).then(|| known.0.clone()).flatten()
    }

    /// Takes in what is written, by numbers, in place of what was written before.
    pub fn recall(&self, written: BTreeMap<u16, LoggedEvent>) {
        lock(&self.0.recent).recall(written);
    }
}

fn lock<T>(part: &Mutex<T>) -> MutexGuard<'_, T> {
    // Even a thread that panicked while it held the lock has left only whole facts behind.
    part.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_lasts_is_told_once_and_again_when_it_had_ended() {
        let facts = Facts::default();
        let told = || facts.since(Duration::MAX, None).into_iter().map(|event| event.text).collect::<Vec<_>>();
        let full = |what: &str| BTreeMap::from([("disk".to_owned(), Fact::warning(what))]);
        facts.hold(full("one is full"));
        facts.hold(full("two are full"));
        assert_eq!((told(), facts.lasting()[0].what.as_str()), (vec!["one is full".to_owned()], "two are full"));
        facts.hold(BTreeMap::new());
        facts.hold(full("three are full"));
        assert_eq!(told(), ["one is full", "three are full"]);

        facts.begin("port", Fact::warning("the port is taken"));
        facts.begin("port", Fact::warning("the port is taken"));
        facts.end("port", "the port is free");
        facts.end("port", "the port is free");
        assert_eq!(told()[2..], ["the port is taken", "the port is free"]);
    }
}
