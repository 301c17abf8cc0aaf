//! Counts the restarts of one daemon, and decides whether it keeps restarting.

use serde::{Deserialize, Serialize};

/// Restarts that are further apart belong to different series.
const MAX_PAUSE_MS: u64 = 600_000;
const FEW: usize = 3;
const MANY: usize = 5;
/// A daemon keeps restarting if so many restarts come within such a time. A repair by hand may well take fewer.
const LOOPS: [(usize, u64); 2] = [(MANY, 360_000), (FEW, 60_000)];
/// A daemon has recovered after running for twice its longest pause between restarts, plus this margin. The sum exceeds
/// the next delay of a backoff that doubles.
const RECOVERY_MARGIN_MS: u64 = 10_000;

/// The latest restarts of a daemon. The checkpoint stores this. Times are in milliseconds since the epoch.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RestartSeries {
    count: u32,
    /// The newest first, and 0 before the first.
    latest_ms: [u64; MANY],
    /// From the first restart of a loop until the daemon will have recovered.
    repeated_ms: Option<(u64, u64)>,
}

impl RestartSeries {
    pub(crate) fn add(&mut self, now_ms: u64) {
        let ongoing = self.repeated_since_ms(now_ms);
        if self.count(now_ms) == 0 {
            *self = RestartSeries::default();
        }
        self.count = self.count.saturating_add(1);
        self.latest_ms.rotate_right(1);
        self.latest_ms[0] = now_ms;

        let is_met = |&(restarts, within_ms): &(usize, u64)| {
            self.count as usize >= restarts && now_ms.abs_diff(self.latest_ms[restarts - 1]) <= within_ms
        };
        let restarts = LOOPS.into_iter().find(is_met).map(|(restarts, _)| restarts).or(ongoing.map(|_| FEW));
        self.repeated_ms = restarts.map(|restarts| {
            let pauses = self.latest_ms[..restarts].array_windows().map(|[later, earlier]| later.abs_diff(*earlier));
            let recovery_ms = 2 * pauses.max().unwrap_or(0).min(MAX_PAUSE_MS) + RECOVERY_MARGIN_MS;
            (ongoing.unwrap_or(self.latest_ms[restarts - 1]), now_ms.saturating_add(recovery_ms))
        });
    }

    /// Returns 0 once the series is over, also if the clock has been set back.
    pub(crate) fn count(&self, now_ms: u64) -> u32 {
        if now_ms.abs_diff(self.latest_ms[0]) <= MAX_PAUSE_MS { self.count } else { 0 }
    }

    /// Returns the time of the first of its restarts if the daemon keeps restarting.
    pub(crate) fn repeated_since_ms(&self, now_ms: u64) -> Option<u64> {
        let (since_ms, until_ms) = self.repeated_ms?;
        (now_ms < until_ms && self.count(now_ms) > 0).then_some(since_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the count and whether the daemon keeps restarting, at a second after restarts at other seconds.
    fn after(restarts: &[u64], second: u64) -> (u32, bool) {
        let mut series = RestartSeries::default();
        restarts.iter().for_each(|second| series.add(second * 1_000));
        (series.count(second * 1_000), series.repeated_since_ms(second * 1_000).is_some())
    }

    #[test]
    fn three_restarts_within_a_minute_or_five_within_six_are_repeated() {
        assert_eq!(after(&[10, 20], 20), (2, false));
        assert_eq!(after(&[10, 40, 70], 70), (3, true));
        assert_eq!(after(&[10, 40, 71, 110], 110), (4, false));
        assert_eq!(after(&[10, 100, 190, 280, 370], 370), (5, true));
        assert_eq!(after(&[10, 100, 190, 280, 371], 371), (5, false));
        assert_eq!(after(&[10, 20, 621], 621), (1, false));
    }

    #[test]
    fn recovery_takes_longer_after_rarer_restarts() {
        assert_eq!([59, 60].map(|second| after(&[10, 20, 30], second)), [(3, true), (3, false)]);
        assert_eq!([559, 560].map(|second| after(&[10, 100, 190, 280, 370], second)), [(5, true), (5, false)]);
        assert_eq!(after(&[10, 20, 30], 631), (0, false));
    }

    #[test]
    fn loop_lasts_through_a_backoff_that_doubles() {
        let restarts = [3, 6, 9, 22, 45, 88, 171, 334, 637, 940];
        assert!((3..restarts.len()).all(|next| after(&restarts[..next], restarts[next]).1));
    }
}
