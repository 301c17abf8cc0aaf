//! Whether the clock of a daemon's host is right: its samples carry that time, and whoever compares hosts by it would get a
//! wrong answer.

use crate::controller::time::Now;
use crate::facts::{Finding, Loss};
use crate::notation::Name;
use crate::notation::words::lasting;

/// A clock that is off by less is right enough.
const WRONG_FROM_US: i64 = 5_000_000;

#[derive(Debug, Default)]
pub(super) struct HostClock {
    /// When the newest sample was taken, by this clock; 0 for none.
    newest_us: u64,
    /// When that was last looked at, on maestro's clock.
    looked_us: u64,
    /// By how much it seemed to be ahead at the last new sample, and by how much it has been found to be.
    seems_us: i64,
    ahead_us: i64,
}

impl HostClock {
    /// The daemon answers again, and may have been without samples meanwhile.
    pub(super) fn begin_anew(&mut self) {
        self.newest_us = 0;
    }

    /// Takes in when the newest sample was taken. Says whether the clock is found to be right or wrong now, unlike before.
    pub(super) fn take_in(&mut self, newest_us: u64, now: Now) -> bool {
        let looked_us = std::mem::replace(&mut self.looked_us, now.mono_us);
        let before_us = std::mem::replace(&mut self.newest_us, newest_us);
        if newest_us == 0 || newest_us == before_us {
            return false;
        }
        // The look before has not shown it yet, so it was taken after that.
        let earliest_us = if before_us > 0 { now.wall_at_us(looked_us) } else { 0 };
        let since = |moment_us: u64| newest_us.cast_signed().saturating_sub(moment_us.cast_signed());
        let ahead_us = since(now.wall_us).max(0) + since(earliest_us).min(0);
        let ahead_us = if ahead_us.abs() < WRONG_FROM_US { 0 } else { ahead_us };
        // One answer may have come late.
        let is_sure = ahead_us.signum() == std::mem::replace(&mut self.seems_us, ahead_us).signum();
        let is_news = is_sure && (ahead_us - self.ahead_us).abs() >= WRONG_FROM_US;
        self.ahead_us = if is_news { ahead_us } else { self.ahead_us };
        is_news
    }

    pub(super) fn finding(&self, daemon: &Name) -> Option<Finding> {
        let how = match self.ahead_us {
            0 => return None,
            1.. => " is ahead",
            _ => " is behind",
        };
        let off_ms = self.ahead_us.unsigned_abs() / 1_000;
        let cure = format!(
            "it is {} off on {daemon}, by the clock of maestro's host, and each sample carries that time. `timedatectl` tells \
             whether a time service sets it",
            lasting(off_ms + if off_ms > 120_000 { 30_000 } else { 500 })
        );
        Some(Finding { loss: Loss::Time, ..Finding::new("the clock of ", how, cure) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND_US: u64 = 1_000_000;

    /// The findings after some looks, one every five seconds. `sampled_s` says when the newest sample was taken, by the clock
    /// of the host, which began at the same time.
    fn found(sampled_s: impl Fn(u64) -> u64) -> Option<[String; 2]> {
        let mut clock = HostClock::default();
        for second in (10_000..10_030).step_by(5) {
            let now = Now { mono_us: second * SECOND_US - 7, wall_us: second * SECOND_US };
            clock.take_in(sampled_s(second) * SECOND_US, now);
        }
        clock.finding(&"node-2".into()).map(|finding| finding.what)
    }

    #[test]
    fn a_clock_is_wrong_when_new_samples_come_with_other_times() {
        let is = |how: &str| Some(["the clock of ".to_owned(), how.to_owned()]);
        assert_eq!(found(|second| second + 3_600), is(" is ahead"));
        assert_eq!(found(|second| second - 49), is(" is behind"));
        assert_eq!([found(|second| second + 2), found(|second| second - 4)], [None, None]);
        assert_eq!(found(|_| 9_000), None, "nothing is sampled any more");
        assert_eq!(found(|second| if second == 10_020 { 9_500 } else { second }), None, "an answer came late");
    }
}
