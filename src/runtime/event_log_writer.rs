//! Keeps the event log in etcd, so that it outlives this maestro and can be read without one.
//!
//! Each event has a key of its own, so that a new one costs little. The keys are numbered and used again, so that
//! there are never more than a maestro remembers. Each of several instances has its own.

use std::time::Duration;

use tokio::time::timeout;
use tracing::debug;

use super::source::cluster_name;
use crate::facts::{Facts, LoggedEvent};
use crate::store::{EtcdStore, State, StateChanges, StateKey, StateKind, StateStore, StoreError};

/// The longest text of an event in etcd. A longer one is kept without names, which cannot be folded then.
const TEXT_SIZE_BYTES: usize = 32 << 10;

/// How long etcd may take to tell what other instances have noted.
const RENEWING: Duration = Duration::from_secs(1);

/// The event log of one instance, and where it is kept.
#[derive(Debug, Clone)]
pub struct EventLogWriter {
    /// The table that the events come from.
    pub(super) facts: Facts,
    instance: String,
}

impl EventLogWriter {
    /// The event log of the member `me`, or of the one maestro that manages the cluster alone.
    pub fn of(facts: Facts, me: Option<&str>) -> EventLogWriter {
        EventLogWriter { facts, instance: me.unwrap_or("alone").to_owned() }
    }

    /// Reads what other instances have noted.
    pub(super) async fn renew(&self, state: &mut StateStore) {
        let is_others = |(key, event): (StateKey, LoggedEvent)| (key.name != self.instance).then_some(event);
        let read = timeout(RENEWING, state.read(StateKind::EventLog)).await.ok().and_then(Result::ok);
        let told = timeout(RENEWING, state.read(StateKind::Told)).await.ok().and_then(Result::ok);
        told.into_iter().flat_map(|told| told.entries.into_values()).for_each(|text| self.facts.recall_told(text));
        self.facts.take_others(read.map(|read| understood(read).filter_map(is_others).collect()));
    }

    /// Takes in what happened before this maestro began.
    pub(super) async fn recall(&self, state: &mut StateStore) -> Result<(), StoreError> {
        let own = understood(state.read(StateKind::EventLog).await?).filter(|(key, _)| key.name == self.instance);
        self.facts.recall(own.filter_map(|(key, event)| Some((key.part?, event))).collect());
        Ok(())
    }

    /// Adds what has happened since the last call.
    pub(super) fn add_to(&self, changes: &mut StateChanges) {
        changes.extend(told(&self.facts));
        for (number, event) in self.facts.take_unwritten() {
            let text = serde_json::to_string(&event).ok().filter(|text| text.len() <= TEXT_SIZE_BYTES);
            let short = || {
                let LoggedEvent { at_ms, code, is_warning, is_resolved, text, group, .. } = event;
                let short = LoggedEvent { at_ms, code, is_resolved, group, ..LoggedEvent::told(is_warning, text) };
                serde_json::to_string(&short).ok()
            };
            let key = StateKey { kind: StateKind::EventLog, name: self.instance.clone(), part: Some(number) };
            changes.insert(key, text.or_else(short));
        }
    }

    /// Takes back what could not be written.
    pub(super) fn take_back(&self, changes: &mut StateChanges) {
        let own = changes.extract_if(.., |key, _| key.kind == StateKind::EventLog);
        self.facts.not_written(&own.filter_map(|(key, _)| key.part).collect());
    }
}

/// The calls that people have had, if they are to be written.
pub(super) fn told(facts: &Facts) -> Option<(StateKey, Option<String>)> {
    let key = StateKey { kind: StateKind::Told, name: "people".to_owned(), part: None };
    Some((key, Some(facts.take_told()?)))
}

/// Reads from etcd what has happened in a cluster, the oldest first, as all instances of maestro have noted it. Without
/// a `prefix`, it is the only cluster there.
///
/// # Errors
/// etcd cannot be read, or holds several clusters where none was named; the text says what to do.
pub async fn read_event_log(store: &EtcdStore, prefix: Option<String>) -> anyhow::Result<Vec<LoggedEvent>> {
    let prefix = cluster_name(store, prefix).await?;
    let state = store.state(&prefix)?.read(StateKind::EventLog).await?;
    let mut events: Vec<LoggedEvent> = understood(state).map(|(_, event)| event).collect();
    events.sort_by_key(|event| event.at_ms);
    Ok(events)
}

fn understood(state: State) -> impl Iterator<Item = (StateKey, LoggedEvent)> {
    state.entries.into_iter().filter_map(|(key, text)| match serde_json::from_str(&text) {
        Ok(event) => Some((key, event)),
        Err(error) => {
            debug!("ignoring an invalid event in etcd: {error}");
            None
        }
    })
}
