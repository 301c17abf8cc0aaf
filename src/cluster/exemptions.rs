//! What operators say of daemons by command: who is out of service, and who is to be left alone.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::notation::Name;

/// The word of an operator about a daemon.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct Exemption {
    /// In milliseconds since the epoch; `None` if nobody knows.
    pub since_ms: Option<u64>,
    /// When it ends by itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until_ms: Option<u64>,
    /// It ends when the daemon has been started again.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub until_up: bool,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub by: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub reason: String,
}

impl Exemption {
    pub fn is_over(&self, now_ms: u64) -> bool {
        self.until_ms.is_some_and(|until_ms| until_ms <= now_ms)
    }
}

/// The drains of a cluster, or its pauses, by daemon name.
pub type ExemptionMap = BTreeMap<Name, Exemption>;

/// In place of a name: all daemons of the cluster.
pub const EVERY_DAEMON: &str = "*";

/// All that holds, by the names of the daemons.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Exemptions {
    /// Aggregators that are to have no work, and samplers that nobody misses.
    pub drained: ExemptionMap,
    /// Daemons that nothing is sent to.
    pub paused: ExemptionMap,
}

impl Exemptions {
    /// When the next one ends by itself.
    pub fn next_end_ms(&self) -> Option<u64> {
        self.drained.values().chain(self.paused.values()).filter_map(|exemption| exemption.until_ms).min()
    }

    /// Why nothing is sent to a daemon, if so.
    pub fn pause_of(&self, daemon: &Name) -> Option<&Exemption> {
        self.paused.get(daemon).or_else(|| self.pause_of_all())
    }

    /// Why nothing is sent to anybody, if so.
    pub fn pause_of_all(&self) -> Option<&Exemption> {
        self.paused.get(&Name::from(EVERY_DAEMON))
    }
}
