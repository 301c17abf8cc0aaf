//! An entry of the event log. Its JSON is stored in etcd, where other releases of maestro read it.

use std::collections::BTreeMap;
use std::time::{SystemTime, UNIX_EPOCH};

use serde::{Deserialize, Serialize};

use super::code::Code;
use super::event::{ClusterEvent, Gap, Moving};
use crate::util::secrets::{hide, is_secret};
use crate::util::time::millis;
use crate::util::{Name, NameSet, printable, serde_hostlist};

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct LoggedEvent {
    /// In milliseconds since the epoch.
    pub at_ms: u64,
    /// Empty for an event that a release without codes has recorded.
    #[serde(default)]
    pub code: Code,
    pub is_warning: bool,
    /// Whether the warning is the start of a critical condition.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_critical: bool,
    /// Whether the event is the end of the problem that `code` names.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_resolved: bool,
    /// The message, without secrets.
    pub text: String,
    #[serde(with = "serde_hostlist")]
    pub daemons: NameSet,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<Name>,
    /// Distinguishes independent incidents with the same code. Earlier releases do not record it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub object: String,
    /// The producers that move because of the event.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub moves: Vec<Moving>,
    /// The producers that are no longer collected.
    #[serde(default, with = "serde_hostlist", skip_serializing_if = "serde_hostlist::is_empty")]
    pub uncollected: NameSet,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gap: Option<Box<Gap>>,
    /// Whether samples may have been lost that `gap` does not count.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_loss_unknown: bool,
    /// Whether a CSV store has exited, which loses its buffered rows unless it was stopped cleanly.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_lose_buffers: bool,
    /// The time of the newest event that had been deleted for lack of room when this one was recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deleted_until_ms: Option<u64>,
}

impl LoggedEvent {
    pub(crate) fn reports_loss(&self) -> bool {
        self.gap.is_some() || self.is_loss_unknown
    }

    /// Creates an entry for the current time, with only a text.
    pub(crate) fn from_text(is_warning: bool, text: String) -> LoggedEvent {
        LoggedEvent { at_ms: now_ms(), is_warning, text, ..LoggedEvent::default() }
    }
}

impl From<&ClusterEvent> for LoggedEvent {
    fn from(event: &ClusterEvent) -> LoggedEvent {
        LoggedEvent {
            code: event.code.clone(),
            is_critical: event.is_critical,
            is_resolved: event.is_resolved,
            daemons: event.daemons.clone(),
            group: event.group.clone(),
            object: public(&event.object, false),
            moves: event.moves.clone(),
            uncollected: event.uncollected.clone(),
            gap: event
                .gap
                .as_ref()
                .map(|gap| Box::new(Gap { samplers: gap.samplers.clone(), each: BTreeMap::new(), ..**gap })),
            is_loss_unknown: event.is_loss_unknown,
            may_lose_buffers: event.may_lose_buffers,
            ..LoggedEvent::from_text(event.is_warning, public(&event.line(), !event.quoted.is_empty()))
        }
    }
}

/// Returns the time since which a record lacks no event; `None` if it is empty.
pub(crate) fn complete_since_ms(record: &[LoggedEvent]) -> Option<u64> {
    let deleted_until_ms = record.iter().filter_map(|event| event.deleted_until_ms).max();
    deleted_until_ms.or(record.iter().map(|event| event.at_ms).min())
}

/// Returns the first line of a message in the form that everybody may read, with secrets hidden.
pub(super) fn public(line: &str, has_more_lines: bool) -> String {
    let mut line = line.to_owned();
    if has_more_lines {
        line = format!("{} (details are in maestro's log)", line.trim_end_matches([':', ';']));
    }
    printable(&hide(&line, is_secret)).into_owned()
}

/// Returns the time in milliseconds since the epoch.
pub(crate) fn now_ms() -> u64 {
    millis(SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default())
}
