//! Defines the overrides that operators set by command: drains and pauses of daemons.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::util::Name;
use crate::util::time::millis;

/// How long a drain with `--until-up` lasts if it has no other end, so that a node that never returns raises an alert.
pub(crate) const UNTIL_UP_LIMIT: Duration = Duration::from_secs(24 * 3_600);

/// A drain or a pause that an operator has set for a daemon.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "StoredExemption")]
pub struct Exemption {
    /// The start of the drain or pause in milliseconds since the epoch, if known.
    pub since_ms: Option<u64>,
    /// The expiry of the drain or pause in milliseconds since the epoch, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until_ms: Option<u64>,
    /// Whether the drain or pause ends when the daemon has restarted.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub until_up: bool,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub by: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub reason: String,
}

/// A drain or pause ([`Exemption`]) as any maestro release may have stored it.
#[derive(Default, Deserialize)]
#[serde(default)]
struct StoredExemption {
    since_ms: Option<u64>,
    until_ms: Option<u64>,
    until_up: bool,
    by: String,
    reason: String,
}

/// Gives an `--until-up` drain without an expiry the default expiry. That depends only on the stored start, so all
/// maestro instances agree on it, even after a restart. Such a drain without a start has expired.
impl From<StoredExemption> for Exemption {
    fn from(stored: StoredExemption) -> Exemption {
        let StoredExemption { since_ms, until_ms, until_up, by, reason } = stored;
        let limit_ms = until_up.then(|| since_ms.unwrap_or_default().saturating_add(millis(UNTIL_UP_LIMIT)));
        Exemption { since_ms, until_ms: until_ms.or(limit_ms), until_up, by, reason }
    }
}

impl Exemption {
    /// Returns the entry with which `undrain` asks for the trial of a blocked path. It is a drain that has always been
    /// over, so earlier releases just delete it.
    pub fn trial_request(now_ms: u64) -> Exemption {
        Exemption { since_ms: Some(now_ms), until_ms: Some(0), ..Exemption::default() }
    }

    pub(crate) fn is_trial_request(&self) -> bool {
        self.until_ms == Some(0)
    }

    pub fn is_over(&self, now_ms: u64) -> bool {
        self.until_ms.is_some_and(|until_ms| until_ms <= now_ms)
    }
}

/// The drains of a cluster, or its pauses, by daemon name.
pub(crate) type ExemptionMap = BTreeMap<Name, Exemption>;

/// The wildcard name that stands for all daemons of the cluster.
pub const EVERY_DAEMON: &str = "*";

/// All drains and pauses of a cluster, by daemon name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Exemptions {
    /// Aggregators that should have no producers, and samplers that raise no alerts.
    pub drained: ExemptionMap,
    /// Daemons to which maestro sends no commands.
    pub paused: ExemptionMap,
    /// The latest [`Exemption::trial_request`] for each aggregator.
    pub trial_requests: ExemptionMap,
}

impl Exemptions {
    /// Returns the earliest expiry of any drain or pause, in milliseconds since the epoch.
    pub(crate) fn next_end_ms(&self) -> Option<u64> {
        self.drained.values().chain(self.paused.values()).filter_map(|exemption| exemption.until_ms).min()
    }

    /// Returns the pause that applies to a daemon, which may be that of the whole cluster.
    pub(crate) fn pause_of(&self, daemon: &Name) -> Option<&Exemption> {
        self.paused.get(daemon).or_else(|| self.cluster_wide_pause())
    }

    /// Returns the pause of the whole cluster, if any.
    pub(crate) fn cluster_wide_pause(&self) -> Option<&Exemption> {
        self.paused.get(&Name::from(EVERY_DAEMON))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_until_up_drain_without_an_end_gets_the_limit() {
        for (stored, until_ms) in [
            (r#"{"since_ms":7,"until_up":true}"#, Some(86_400_007)),
            (r#"{"until_up":true}"#, Some(86_400_000)),
            (r#"{"since_ms":18446744073709551615,"until_up":true}"#, Some(u64::MAX)),
            (r#"{"since_ms":7,"until_ms":900000000,"until_up":true}"#, Some(900_000_000)),
            (r#"{"since_ms":7}"#, None),
        ] {
            assert_eq!(serde_json::from_str::<Exemption>(stored).unwrap().until_ms, until_ms, "{stored}");
        }
    }
}
