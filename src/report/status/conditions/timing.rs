//! How long an interruption may last before it is critical.

/// Shorter interruptions are normal: maestro has just started, a daemon is restarting, or a failover is in progress.
const GRACE_PERIOD_MS: u64 = 15_000;

/// Returns whether an interruption that began at `since_ms` is still within the grace period.
pub(super) fn is_recent(since_ms: u64, now_ms: u64) -> bool {
    now_ms.saturating_sub(since_ms) < GRACE_PERIOD_MS
}
