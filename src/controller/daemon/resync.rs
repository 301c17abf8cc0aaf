//! Limits how often a daemon gets its write-only state again.
//!
//! Another writer may have changed state that the daemon does not report, so maestro sends that state again. A short
//! burst of such resyncs is allowed, and then one per minute. A resync that is not allowed yet is delayed and never
//! dropped, because nothing else would reveal the change.

use std::time::Duration;

use crate::util::MonoTime;

/// The number of resyncs that are allowed without a pause.
const RESYNC_BURST: u32 = 3;
/// The time after which one more resync is allowed.
const RESYNC_INTERVAL: Duration = Duration::from_mins(1);

/// A token bucket for resyncs, each of which sends a daemon's write-only state again.
#[derive(Debug, Default)]
pub(super) struct ResyncLimiter {
    /// When the bucket holds [`RESYNC_BURST`] tokens again. It is full from the start.
    full_at: MonoTime,
    /// Another writer has changed the daemon since the last resync.
    is_requested: bool,
}

impl ResyncLimiter {
    pub(super) fn request(&mut self) {
        self.is_requested = true;
    }

    pub(super) fn cancel(&mut self) {
        self.is_requested = false;
    }

    /// Returns when the requested resync is allowed, which may be in the past.
    pub(super) fn next_deadline(&self) -> Option<MonoTime> {
        self.is_requested.then_some(self.full_at - RESYNC_BURST.saturating_sub(1) * RESYNC_INTERVAL)
    }

    /// Uses up a token if a resync is requested and allowed. Returns whether the caller must resync now.
    pub(super) fn try_start(&mut self, now: MonoTime) -> bool {
        let is_due = self.next_deadline().is_some_and(|deadline| deadline <= now);
        if is_due {
            self.is_requested = false;
            self.full_at = self.full_at.max(now) + RESYNC_INTERVAL;
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the seconds at which a daemon is resynced, if another writer changes it at the seconds `changed`.
    fn resync_times(changed: impl IntoIterator<Item = u64>) -> Vec<u64> {
        let mut changed: Vec<u64> = changed.into_iter().collect();
        changed.reverse();
        let mut limiter = ResyncLimiter::default();
        (0..400)
            .filter(|second| {
                if changed.pop_if(|next| next == second).is_some() {
                    limiter.request();
                }
                limiter.try_start(MonoTime::ORIGIN + Duration::from_secs(5_000 + second))
            })
            .collect()
    }

    #[test]
    fn resyncs_beyond_the_burst_are_delayed_and_not_dropped() {
        assert_eq!(resync_times([10]), [10]);
        assert_eq!(resync_times([10, 15, 20]), [10, 15, 20]);
        assert_eq!(resync_times([10, 15, 20, 25, 30]), [10, 15, 20, 70], "together, a minute after the first");
        assert_eq!(resync_times([10, 15, 20, 25, 100]), [10, 15, 20, 70, 130]);
        assert_eq!(resync_times([10, 15, 20, 350, 351, 352]), [10, 15, 20, 350, 351, 352]);
    }

    #[test]
    fn continuous_drift_causes_one_resync_per_minute() {
        assert_eq!(resync_times(10..400), [10, 11, 12, 70, 130, 190, 250, 310, 370]);
    }
}
