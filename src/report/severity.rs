//! Decides how severe a condition is. A catalog entry states its [`Impact`], and every view shows the result of
//! [`severity`].

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// Shorter interruptions are normal: maestro has just started, a daemon is restarting, or a failover is in progress.
pub(crate) const GRACE_PERIOD: Duration = Duration::from_secs(15);
/// How long a service that maestro uses may be away without affecting the result: enough for a restart of etcd.
const TOLERATED_OUTAGE: Duration = Duration::from_mins(1);

/// The severity, with the most severe first. The names are part of the JSON.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    /// Data is being lost, and the loss will not stop within seconds.
    #[serde(rename = "alarm")]
    Critical,
    /// Data is at risk, or something does not work as configured.
    Warning,
    /// maestro is making a routine change.
    Moving,
    /// Daemons are drained or paused.
    Drained,
    Well,
    #[default]
    Unknown,
}

impl Severity {
    /// Returns what precedes a condition in a text, such as `WARNING: `. Informational conditions have no prefix.
    pub(crate) fn prefix(self) -> &'static str {
        match self {
            Severity::Critical => "CRITICAL: ",
            Severity::Warning => "WARNING: ",
            _ => "",
        }
    }
}

/// What a condition means for the data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Impact {
    /// Data is being lost, and the loss will not stop by itself.
    Loss,
    /// maestro manages no daemon, so it would neither notice nor end a loss.
    Unmanaged,
    /// Data is being lost, but a restart or a failover often ends that within seconds.
    Interruption,
    /// Some data is lost or at risk, or a change is not in effect.
    Risk,
    /// Collection continues, but a service that maestro needs is away.
    ServiceOutage,
    /// Something needs attention, but collection is not interrupted.
    Advisory,
    /// Collection has yet to begin, or maestro does not know yet that it works.
    Starting,
    /// maestro is making a routine change.
    Routine,
    /// Daemons are drained or paused.
    Exempted,
    None,
}

/// Returns the severity of a condition that has lasted for `age`, and whether it affects the overall result.
pub(crate) fn severity(impact: Impact, age: Duration) -> (Severity, bool) {
    match impact {
        Impact::Loss | Impact::Unmanaged => (Severity::Critical, true),
        Impact::Interruption if age >= GRACE_PERIOD => (Severity::Critical, true),
        Impact::Interruption | Impact::Risk => (Severity::Warning, true),
        Impact::ServiceOutage => (Severity::Warning, age > TOLERATED_OUTAGE),
        Impact::Advisory => (Severity::Warning, false),
        Impact::Starting => (Severity::Moving, true),
        Impact::Routine => (Severity::Moving, false),
        Impact::Exempted => (Severity::Drained, false),
        Impact::None => (Severity::Well, false),
    }
}

/// Returns the time from `since_ms` to `now_ms`.
pub(crate) fn age(since_ms: u64, now_ms: u64) -> Duration {
    Duration::from_millis(now_ms.saturating_sub(since_ms))
}
