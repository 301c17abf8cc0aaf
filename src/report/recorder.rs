//! The table of current conditions and recent events, which all parts of maestro share.

mod notification_state;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use tracing::debug;

use self::notification_state::StoredNotifications;
use super::catalog::events::service::FirstInstanceStarted;
use super::deferred_lines::{DeferredLines, FOLDING_PERIOD, Summary};
use super::event_filter::is_within;
use super::logged_event::now_ms;
use super::recent::{EntryRef, MergedEvent, RecentEvents};
use super::{ClusterEvent, Condition, ConditionId, LoggedEvent};
use crate::util::Name;
use crate::util::address::host_for_messages;
use crate::util::time::millis;

/// The number of daemons that are logged individually for one merged event. One summary line covers the rest.
const MAX_LOGGED_INDIVIDUALLY: usize = 5;
/// How long a query waits for the events of other maestro instances.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(2);

/// A shared handle to the current conditions and the recent events.
#[derive(Debug, Clone, Default)]
pub struct EventRecorder(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    /// The conditions of the maestro process, which its parts raise and clear one at a time.
    in_process: Mutex<BTreeMap<ConditionId, Condition>>,
    /// The conditions of the cluster, which the controller replaces all at once.
    in_cluster: Mutex<BTreeMap<ConditionId, Condition>>,
    recent: Mutex<RecentEvents>,
    /// When the process started, until it knows whether another instance was running then.
    started_ms: Mutex<Option<u64>>,
    deferred: Mutex<DeferredLines>,
    /// The events with a loss that the record of gaps has yet to take, each with its time.
    losses: Mutex<Vec<(u64, ClusterEvent)>>,
    notification_state: Mutex<StoredNotifications>,
    /// Locked from the start of a notification until its delivery is recorded in `notification_state`.
    notifications: tokio::sync::Mutex<()>,
    /// Signals that events or the notification state have changed and have yet to be saved.
    changed: Notify,
    /// Signals that a client is waiting for the events of other instances.
    refresh_requested: Notify,
    /// Signals that the attempt to read the events of other instances has finished.
    refreshed: Notify,
}

/// Reporting.
impl EventRecorder {
    /// Creates the recorder of a maestro process that is starting now.
    pub(crate) fn of_new_process() -> EventRecorder {
        EventRecorder(Arc::new(Shared { started_ms: Mutex::new(Some(now_ms())), ..Shared::default() }))
    }

    /// Records the start of the process if it has ended a time without any instance. `leads` returns whether this
    /// instance is the leader, which is the one that has run longest. Only its first answer counts.
    pub(crate) fn record_start(&self, leads: impl FnOnce() -> Option<bool>) {
        let mut started_ms = lock(&self.0.started_ms);
        if let Some(at_ms) = *started_ms
            && let Some(leads) = leads()
        {
            *started_ms = None;
            if leads {
                let started = ClusterEvent::from(FirstInstanceStarted { host: host_for_messages() });
                self.record(LoggedEvent { at_ms, ..LoggedEvent::from(&started) });
            }
        }
    }

    /// Starts a condition, or updates its details. Only the start is logged.
    pub(crate) fn raise(&self, condition: impl Into<Condition>) {
        let mut condition = condition.into();
        let event = condition.started();
        let mut lasting = lock(&self.0.in_process);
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
        let cleared = lock(&self.0.in_process).remove(&id.into());
        if let Some(condition) = cleared {
            self.emit(condition.resolved().with_uncountable_loss(condition.lost.is_some()));
        }
    }

    /// Ends a condition without claiming a recovery, because it no longer applies or another one replaces it.
    pub(crate) fn withdraw(&self, id: impl Into<ConditionId>) {
        let removed = lock(&self.0.in_process).remove(&id.into());
        if let Some(condition) = removed {
            self.emit(condition.withdrawn().with_uncountable_loss(condition.lost.is_some()));
        }
    }

    /// Replaces the conditions of the cluster. The controller logs their starts and ends.
    pub(crate) fn set_cluster_conditions(&self, all: BTreeMap<ConditionId, Condition>) {
        *lock(&self.0.in_cluster) = all;
    }

    /// Records and logs an event. The same event for thousands of daemons takes only a few lines of the log.
    pub fn emit(&self, event: impl Into<ClusterEvent>) {
        let event = event.into();
        if event.is_step {
            debug!("{}", event.line());
            return;
        }
        if event.gap.is_some() || event.is_loss_unknown || !event.unsampled_ms.is_empty() {
            lock(&self.0.losses).push((now_ms(), event.clone()));
        }
        if event.is_repeated {
            return event.log_only();
        }
        let recorded = self.record(LoggedEvent::from(&event));
        let may_fold = !event.daemons.is_empty() && event.gap.is_none();
        let summary = if may_fold
            && lock(&self.0.recent).repetitions(recorded, millis(FOLDING_PERIOD)) > MAX_LOGGED_INDIVIDUALLY
        {
            Some(Summary::Repetitions)
        } else {
            (recorded.joined >= MAX_LOGGED_INDIVIDUALLY).then_some(Summary::Daemons(recorded))
        };
        // Lines are logged under this lock, which keeps them in order.
        let mut deferred = lock(&self.0.deferred);
        deferred.take_outdated_by(&event, summary.is_some()).iter().for_each(ClusterEvent::log_only);
        let Some(summary) = summary else { return event.log_only() };
        if let Some(id) = deferred.add(summary, event) {
            let recorder = self.clone();
            tokio::spawn(async move {
                sleep(summary.delay()).await;
                lock(&recorder.0.deferred).take(id).inspect(ClusterEvent::log_only);
            });
        }
    }

    /// Records an event without logging it.
    pub(super) fn record(&self, event: LoggedEvent) -> EntryRef {
        let recorded = lock(&self.0.recent).record(event);
        self.0.changed.notify_one();
        recorded
    }
}

/// Queries and storage.
impl EventRecorder {
    /// Returns a current condition of the maestro process.
    pub fn condition(&self, id: impl Into<ConditionId>) -> Option<Condition> {
        lock(&self.0.in_process).get(&id.into()).cloned()
    }

    pub(crate) fn conditions_of_process(&self) -> Vec<Condition> {
        lock(&self.0.in_process).values().cloned().collect()
    }

    /// Returns all current conditions, the oldest first.
    pub fn conditions(&self) -> Vec<Condition> {
        let mut all = self.conditions_of_process();
        all.extend(lock(&self.0.in_cluster).values().cloned());
        all.sort_by_key(|condition| condition.since_ms);
        all
    }

    /// Returns the events that are at most `ago` old. The oldest comes first.
    pub fn since(&self, ago: Duration) -> Vec<LoggedEvent> {
        let all = lock(&self.0.recent).all();
        let is_selected = is_within(ago);
        all.iter().filter(|recorded| is_selected(&recorded.event)).map(MergedEvent::to_event).collect()
    }

    /// Returns the events of this maestro instance that are at most `ago` old.
    pub(crate) fn own_since(&self, ago: Duration) -> Vec<Arc<LoggedEvent>> {
        let is_selected = is_within(ago);
        lock(&self.0.recent).own().filter(|event| is_selected(event)).cloned().collect()
    }

    /// Returns the cached events that are at most `ago` old, of the other instances for which `is_wanted` holds.
    pub(crate) fn of_peers_since(&self, ago: Duration, is_wanted: impl Fn(&Name) -> bool) -> Vec<Arc<LoggedEvent>> {
        let is_selected = is_within(ago);
        let recent = lock(&self.0.recent);
        let selected = recent.of_peers().filter(|(instance, event)| is_wanted(instance) && is_selected(event));
        selected.map(|(_, event)| Arc::clone(event)).collect()
    }

    /// Returns the events with a loss since the last call, each with its time.
    pub(crate) fn take_losses(&self) -> Vec<(u64, ClusterEvent)> {
        std::mem::take(&mut lock(&self.0.losses))
    }

    /// Resolves when events or the notification state have changed and have yet to be saved.
    pub async fn changed(&self) {
        self.0.changed.notified().await;
    }

    /// Requests a new read of the events of other instances, and waits for it for at most [`REFRESH_TIMEOUT`].
    pub(crate) async fn refresh_peer_events(&self) {
        let refreshed = self.0.refreshed.notified();
        self.request_peer_events();
        // After a timeout, the cached events are used.
        let _ = timeout(REFRESH_TIMEOUT, refreshed).await;
    }

    /// Requests a new read of the events of other instances.
    pub(crate) fn request_peer_events(&self) {
        self.0.refresh_requested.notify_one();
    }

    /// Resolves when a new read of the events of other instances is requested.
    pub(crate) async fn refresh_requested(&self) {
        self.0.refresh_requested.notified().await;
    }

    /// Replaces the cached events of other instances, and wakes the waiting clients. `None` means that the read failed.
    pub(crate) fn set_peer_events(&self, others: Option<Vec<(Name, LoggedEvent)>>) {
        if let Some(others) = others {
            lock(&self.0.recent).set_peer_events(others);
        }
        self.0.refreshed.notify_waiters();
    }

    /// Returns the events that are new or have changed since the last call, each with the number in its etcd key.
    pub(crate) fn take_unwritten(&self) -> Vec<(u16, LoggedEvent)> {
        let unwritten = lock(&self.0.recent).take_unwritten();
        unwritten.into_iter().map(|(number, event)| (number, event.to_event())).collect()
    }

    /// Marks the events with these etcd key numbers as unwritten, after a failed write.
    pub(crate) fn mark_unwritten(&self, numbers: &BTreeSet<u16>) {
        lock(&self.0.recent).mark_unwritten(numbers);
        self.0.changed.notify_one();
    }

    /// Replaces the saved events in memory with those read back, given by etcd key number. Unsaved events are kept.
    pub(crate) fn load_events(&self, written: BTreeMap<u16, LoggedEvent>) {
        lock(&self.0.recent).load(written);
    }
}

fn lock<T>(part: &Mutex<T>) -> MutexGuard<'_, T> {
    // A thread that panics while holding the lock leaves only complete entries behind.
    part.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::catalog::daemon_settings::ConflictingWriter;
    use crate::util::Name;

    fn conflict(daemons: &[&str]) -> Condition {
        ConflictingWriter { daemons: daemons.iter().map(|name| Name::from(*name)).collect() }.into()
    }

    /// Returns the number of daemons of each event, and whether it is a resolution.
    fn events(recorder: &EventRecorder) -> Vec<(usize, bool)> {
        let events = recorder.since(Duration::MAX);
        assert!(events.iter().all(|event| event.code == ConflictingWriter::CODE));
        events.iter().map(|event| (event.daemons.len(), event.is_resolved)).collect()
    }

    #[tokio::test]
    async fn event_is_folded_only_while_it_repeats_without_a_break() {
        let recorder = EventRecorder::default();
        let folded = || lock(&recorder.0.deferred).take(1).map(|line| line.what);
        for _ in 0..20 {
            recorder.raise(conflict(&["a"]));
            recorder.clear(ConflictingWriter::CODE);
        }
        assert_eq!(folded(), None);
        (0..20).for_each(|_| recorder.emit(conflict(&["a"]).started()));
        assert!(folded().unwrap().starts_with("15 more events"));
    }

    #[tokio::test]
    async fn no_failure_waits_for_its_line_after_a_recovery() {
        for daemons in [["a1", "a2", "a3", "a4", "a5", "a6", "a7"], ["a1"; 7]] {
            for recovers in [false, true] {
                let recorder = EventRecorder::default();
                daemons.iter().for_each(|daemon| recorder.emit(conflict(&[daemon]).started()));
                if recovers {
                    recorder.emit(conflict(&["a1"]).resolved());
                }
                assert_eq!(lock(&recorder.0.deferred).take(1).is_none(), recovers);
            }
        }
    }

    #[test]
    fn raised_condition_logs_its_start_and_its_resolution_once() {
        let recorder = EventRecorder::default();
        recorder.raise(conflict(&["a"]));
        recorder.raise(conflict(&["a", "b"]));
        recorder.clear(ConflictingWriter::CODE);
        recorder.clear(ConflictingWriter::CODE);
        assert_eq!(events(&recorder), [(1, false), (2, true)]);
        assert_eq!(recorder.conditions(), []);
    }
}
