//! The recent restarts of daemons.

use serde::{Deserialize, Serialize};

use super::Status;
use crate::report::Cases;
use crate::util::{Name, NameSet, serde_hostlist};

/// Daemons that have restarted equally often.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Restarts {
    /// The restarts since each daemon last ran for ten minutes.
    pub count: u32,
    /// Since when the daemons keep restarting, in milliseconds since the epoch; `None` if they do not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repeated_since_ms: Option<u64>,
    #[serde(with = "serde_hostlist")]
    pub daemons: NameSet,
}

impl Status {
    pub(super) fn restarts_of(&self, daemon: &Name) -> Option<&Restarts> {
        self.restarts.iter().find(|restarts| restarts.daemons.contains(daemon))
    }

    /// Returns the selected daemons that keep restarting, and the highest of their counts.
    pub(super) fn restarting(&self, is_selected: impl Fn(&Name) -> bool) -> Option<(Cases, u32)> {
        let (mut cases, mut most) = (Cases::new(), 0);
        for Restarts { count, repeated_since_ms, daemons } in &self.restarts {
            let Some(since_ms) = repeated_since_ms else { continue };
            let daemons: NameSet = daemons.iter().filter(|name| is_selected(name)).cloned().collect();
            if !daemons.is_empty() {
                cases.push((*since_ms, daemons));
                most = most.max(*count);
            }
        }
        (!cases.is_empty()).then_some((cases, most))
    }
}

/// Returns a phrase such as `restarted 4 times`.
pub(crate) fn describe(count: u32) -> String {
    if count == 1 { "restarted once".to_owned() } else { format!("restarted {count} times") }
}
