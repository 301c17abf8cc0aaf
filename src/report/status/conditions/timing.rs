//! Tells a normal interruption from a lasting one.

use crate::report::severity::{GRACE_PERIOD, age};

/// Returns whether an interruption that began at `since_ms` is still within the grace period.
pub(super) fn is_recent(since_ms: u64, now_ms: u64) -> bool {
    age(since_ms, now_ms) < GRACE_PERIOD
}
