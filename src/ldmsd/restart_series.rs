//! Counts the restarts of one daemon, and decides whether it keeps restarting.

use serde::{Deserialize, Serialize};

/// Restarts that are further apart belong to different series.
const MAX_PAUSE_MS: u64 = 600_000;
/// A daemon keeps restarting if this many restarts come within [`MAX_PAUSE_MS`]. An operator may well need two.
const SEVERAL: usize = 3;
/// It has recovered once it has run for this many times as long as between those restarts, and for [`MIN_RECOVERY_MS`].
const RECOVERY_FACTOR: u64 = 3;
const MIN_RECOVERY_MS: u64 = 60_000;

/// The latest restarts of a daemon. The checkpoint stores this. Times are in milliseconds since the epoch.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RestartSeries {
    count: u32,
    first_ms: u64,
    /// The oldest first, and 0 before the first.
    latest_ms: [u64; SEVERAL],
    /// Whether the daemon had not recovered before its last restart. A backoff stretches the pauses.
    has_relapsed: bool,
}

impl RestartSeries {
    pub(crate) fn add(&mut self, now_ms: u64) {
        if self.count(now_ms) == 0 {
            *self = RestartSeries { first_ms: now_ms, ..RestartSeries::default() };
        }
        self.has_relapsed = self.repeated_since_ms(now_ms).is_some();
        self.count = self.count.saturating_add(1);
        self.latest_ms.rotate_left(1);
        self.latest_ms[SEVERAL - 1] = now_ms;
    }

    /// Returns 0 once the series is over.
    pub(crate) fn count(&self, now_ms: u64) -> u32 {
        if self.since_last_ms(now_ms) <= MAX_PAUSE_MS { self.count } else { 0 }
    }

    /// Returns the time of the first restart if the daemon keeps restarting.
    pub(crate) fn repeated_since_ms(&self, now_ms: u64) -> Option<u64> {
        let pauses = self.latest_ms.array_windows().map(|[earlier, later]| later.abs_diff(*earlier));
        let (longest_ms, total_ms) = (pauses.clone().max()?, pauses.fold(0, u64::saturating_add));
        let recovery_ms = longest_ms.saturating_mul(RECOVERY_FACTOR).clamp(MIN_RECOVERY_MS, MAX_PAUSE_MS);
        let is_repeated = self.has_relapsed || (self.count as usize >= SEVERAL && total_ms <= MAX_PAUSE_MS);
        (is_repeated && self.since_last_ms(now_ms) < recovery_ms).then_some(self.first_ms)
    }

    /// The clock may have been set back.
    fn since_last_ms(&self, now_ms: u64) -> u64 {
        now_ms.abs_diff(self.latest_ms[SEVERAL - 1])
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
    fn three_restarts_within_ten_minutes_are_repeated() {
        assert_eq!(after(&[10, 20], 20), (2, false));
        assert_eq!(after(&[10, 310, 610], 610), (3, true));
        assert_eq!(after(&[10, 310, 611], 611), (3, false));
        assert_eq!(after(&[10, 20, 621], 621), (1, false));
    }

    #[test]
    fn recovery_takes_longer_after_rarer_restarts() {
        assert_eq!([89, 90].map(|second| after(&[10, 20, 30], second)), [(3, true), (3, false)]);
        assert_eq!([509, 510].map(|second| after(&[10, 110, 210], second)), [(3, true), (3, false)]);
        assert_eq!(after(&[10, 20, 30], 631), (0, false));
        assert_eq!(after(&[10, 110, 310, 620, 930], 1_200), (5, true));
    }
}
