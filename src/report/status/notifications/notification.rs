//! The JSON that the `--notify` program receives. It is a public interface.

use serde::Serialize;

use crate::report::{Code, Severity};
use crate::util::Name;

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Notification {
    pub event: Transition,
    pub code: Code,
    /// `alarm` or `warning`. For `ends`, the severity that the problem had.
    #[serde(rename = "tone")]
    pub severity: Severity,
    pub what: String,
    #[serde(rename = "doing")]
    pub advice: String,
    /// When the problem began for the newly affected daemons or, if there are none, when it began at all.
    pub since: Option<String>,
    /// The hostlist of the daemons that the notification is about. Empty if `what` names the only one.
    pub names: String,
    pub count: usize,
    /// The daemons that have recovered, while the problem continues for others.
    pub over: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<Name>,
    /// Identifies the problem. All notifications about one problem have the same key.
    pub key: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Transition {
    Begins,
    /// More daemons are affected, some have recovered, or the severity or the code has changed.
    Changes,
    /// The problem has cleared for all daemons, except those that are drained or cannot be checked.
    Ends,
}
