//! The table of current conditions and recent events, which all parts of maestro share.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::asked::selected;
use super::logged_event::now_ms;
use super::recent::{Joint, Noted, Recent};
use super::{Asked, ClusterEvent, Condition, ConditionId, LoggedEvent};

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
    /// The conditions of the maestro process, which its parts raise and clear one at a time.
    lasting: Mutex<BTreeMap<ConditionId, Condition>>,
    /// The conditions of the cluster, which the controller replaces all at once.
    in_cluster: Mutex<BTreeMap<ConditionId, Condition>>,
    recent: Mutex<Recent>,
    /// The calls that people have had, as `status` writes them, and whether they are to be written.
    told: Mutex<(Option<String>, bool)>,
    /// Locked from the start of a notification until its delivery is recorded in `told`.
    notifications: tokio::sync::Mutex<()>,
    /// There is something that has not been written.
    changed: Notify,
    /// A client asks for what other instances have noted.
    wanted: Notify,
    /// Now it is known.
    renewed: Notify,
}

/// Reporting.
impl Facts {
    /// Starts a condition, or updates its details. Only the start is logged.
    pub fn raise(&self, condition: impl Into<Condition>) {
        let mut condition = condition.into();
        let event = condition.started();
        let mut lasting = lock(&self.0.lasting);
        let current = lasting.get(&condition.id());
        let is_new = current.is_none();
        condition.since_ms = Some(current.and_then(|current| current.since_ms).unwrap_or_else(now_ms));
        lasting.insert(condition.id(), condition);
        drop(lasting);
        if is_new {
            self.emit(event);
        }
    }

    /// Ends a condition and logs its resolution. Does nothing if the condition is not current.
    pub fn clear(&self, id: impl Into<ConditionId>) {
        let cleared = lock(&self.0.lasting).remove(&id.into());
        if let Some(condition) = cleared {
            self.emit(condition.resolved());
        }
    }

    /// Removes a condition without logging a resolution, because it no longer applies or another one replaces it.
    pub fn withdraw(&self, id: impl Into<ConditionId>) {
        lock(&self.0.lasting).remove(&id.into());
    }

    /// Replaces the conditions of the cluster, and logs those that are new.
    pub fn hold(&self, all: BTreeMap<ConditionId, Condition>) {
        let before = std::mem::replace(&mut *lock(&self.0.in_cluster), all.clone());
        for (id, condition) in all {
            if !before.contains_key(&id) {
                self.emit(condition.started());
            }
        }
    }

    /// Records and logs an event. The same event for thousands of daemons takes only a few lines of the log.
    pub fn emit(&self, event: impl Into<ClusterEvent>) {
        let event = event.into();
        let noted = self.note(LoggedEvent::from(&event));
        match noted.joined {
            0..TOLD_SINGLY => event.log_only(),
            TOLD_SINGLY => {
                let facts = self.clone();
                tokio::spawn(async move {
                    sleep(ROUNDED_UP).await;
                    let joined = lock(&facts.0.recent).again(noted);
                    if let Some(LoggedEvent { text, daemons, .. }) = joined {
                        let summary = ClusterEvent { what: text, doing: String::new(), quoted: Vec::new(), ..event };
                        summary.of(&daemons).log_only();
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

/// Queries and storage.
impl Facts {
    /// Returns a current condition of the maestro process.
    pub fn condition(&self, id: impl Into<ConditionId>) -> Option<Condition> {
        lock(&self.0.lasting).get(&id.into()).cloned()
    }

    /// Returns all current conditions, the oldest first.
    pub fn lasting(&self) -> Vec<Condition> {
        let mut all: Vec<Condition> = lock(&self.0.lasting).values().cloned().collect();
        all.extend(lock(&self.0.in_cluster).values().cloned());
        all.sort_by_key(|condition| condition.since_ms);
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

    /// Waits for the notification in progress, if any. No other notification starts while the guard exists.
    pub async fn lock_notifications(&self) -> tokio::sync::MutexGuard<'_, ()> {
        self.0.notifications.lock().await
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
    use crate::facts::catalog::daemon_settings::ConflictingWriter;
    use crate::notation::Name;

    fn conflict(daemons: &[&str]) -> Condition {
        ConflictingWriter { daemons: daemons.iter().map(|name| Name::from(*name)).collect() }.into()
    }

    /// Returns the number of daemons of each event, and whether it is a resolution.
    fn events(facts: &Facts) -> Vec<(usize, bool)> {
        let events = facts.since(Duration::MAX, None);
        assert!(events.iter().all(|event| event.code == ConflictingWriter::CODE));
        events.iter().map(|event| (event.daemons.len(), event.is_resolved)).collect()
    }

    #[test]
    fn cluster_condition_is_logged_once_each_time_it_starts() {
        let facts = Facts::default();
        let hold = |daemons: &[&str]| facts.hold(BTreeMap::from([(conflict(daemons).id(), conflict(daemons))]));
        hold(&["a"]);
        hold(&["a", "b"]);
        assert_eq!(events(&facts), [(1, false)]);
        assert_eq!(facts.lasting()[0].names.len(), 2);
        facts.hold(BTreeMap::new());
        hold(&["a", "b", "c"]);
        assert_eq!(events(&facts), [(1, false), (3, false)]);
    }

    #[test]
    fn raised_condition_logs_its_start_and_its_resolution_once() {
        let facts = Facts::default();
        facts.raise(conflict(&["a"]));
        facts.raise(conflict(&["a", "b"]));
        facts.clear(ConflictingWriter::CODE);
        facts.clear(ConflictingWriter::CODE);
        assert_eq!(events(&facts), [(1, false), (2, true)]);
        assert_eq!(facts.lasting(), []);
    }
}
