//! Stores the event log in etcd, so that it survives a restart and can be read while maestro is stopped.
//!
//! Each event has its own key, so adding one is cheap. The keys are numbered and reused, so etcd never holds more
//! events than maestro keeps in memory. Each instance has its own set of keys.

use std::time::Duration;

use tokio::time::timeout;
use tracing::debug;

use super::source::cluster_name;
use crate::config_store::{EtcdStore, State, StateChanges, StateKey, StateKind, StateStore, StoreError};
use crate::report::{EventRecorder, LoggedEvent};
use crate::util::NameSet;

/// The maximum size of an event in etcd. A larger event, whose names do not fold into a hostlist, is stored without
/// names.
const MAX_EVENT_BYTES: usize = 32 << 10;

/// The timeout for reading the events of other maestro instances.
const READ_TIMEOUT: Duration = Duration::from_secs(1);

/// Moves the event log of one maestro instance to and from etcd.
#[derive(Debug, Clone)]
pub struct EventLogWriter {
    /// The source of the events.
    pub(super) recorder: EventRecorder,
    instance: String,
}

impl EventLogWriter {
    /// Creates the writer for the member `me`, or for an instance without peers if `me` is `None`.
    pub fn of(recorder: EventRecorder, me: Option<&str>) -> EventLogWriter {
        EventLogWriter { recorder, instance: me.unwrap_or("alone").to_owned() }
    }

    /// Reads the events of the other instances.
    pub(super) async fn refresh_peer_events(&self, state: &mut StateStore) {
        let of_peer = |(key, event): (StateKey, LoggedEvent)| {
            (key.name != self.instance).then(|| (key.name.as_str().into(), event))
        };
        let read = timeout(READ_TIMEOUT, state.read(StateKind::EventLog)).await.ok().and_then(Result::ok);
        self.recorder.set_peer_events(read.map(|read| parse_events(read).filter_map(of_peer).collect()));
    }

    /// Loads the events that are stored under the name of this instance.
    pub(super) async fn load(&self, state: &mut StateStore) -> Result<(), StoreError> {
        let own = parse_events(state.read(StateKind::EventLog).await?).filter(|(key, _)| key.name == self.instance);
        self.recorder.load_events(own.filter_map(|(key, event)| Some((key.part?, event))).collect());
        Ok(())
    }

    /// Adds the unwritten events and notification state to `changes`.
    pub(super) fn add_unwritten(&self, changes: &mut StateChanges) {
        changes.extend(take_notification_entry(&self.recorder));
        for (number, event) in self.recorder.take_unwritten() {
            let text = serde_json::to_string(&event).ok().filter(|text| text.len() <= MAX_EVENT_BYTES);
            let short = || {
                let short = LoggedEvent {
                    is_loss_unknown: event.reports_loss(),
                    gap: None,
                    daemons: NameSet::default(),
                    uncollected: NameSet::default(),
                    moves: Vec::new(),
                    ..event
                };
                serde_json::to_string(&short).ok()
            };
            let key = StateKey { kind: StateKind::EventLog, name: self.instance.clone(), part: Some(number) };
            changes.insert(key, text.or_else(short));
        }
    }

    /// Removes the events from `changes` after a failed write, and marks them as unwritten.
    pub(super) fn mark_unwritten(&self, changes: &mut StateChanges) {
        let own = changes.extract_if(.., |key, _| key.kind == StateKind::EventLog);
        self.recorder.mark_unwritten(&own.filter_map(|(key, _)| key.part).collect());
    }
}

/// Returns the entry for the notification state, if that state has changed since the last call.
pub(super) fn take_notification_entry(recorder: &EventRecorder) -> Option<(StateKey, Option<String>)> {
    let key = StateKey { kind: StateKind::Told, name: "people".to_owned(), part: None };
    Some((key, Some(recorder.take_unwritten_notification_state()?)))
}

/// Reads the events of all instances from etcd, oldest first. Without a `prefix`, uses the only cluster in etcd.
///
/// # Errors
/// etcd cannot be read, or has several clusters and none was named. The message includes the fix.
pub(crate) async fn read_event_log(store: &EtcdStore, prefix: Option<String>) -> anyhow::Result<Vec<LoggedEvent>> {
    let prefix = cluster_name(store, prefix).await?;
    let state = store.state(&prefix)?.read(StateKind::EventLog).await?;
    let mut events: Vec<LoggedEvent> = parse_events(state).map(|(_, event)| event).collect();
    events.sort_by_key(|event| event.at_ms);
    Ok(events)
}

fn parse_events(state: State) -> impl Iterator<Item = (StateKey, LoggedEvent)> {
    state.entries.into_iter().filter_map(|(key, text)| match serde_json::from_str(&text) {
        Ok(event) => Some((key, event)),
        Err(error) => {
            debug!("ignoring an invalid event in etcd: {error}");
            None
        }
    })
}
