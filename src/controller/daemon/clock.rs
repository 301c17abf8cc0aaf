//! Whether the clock of a daemon's host is right: its samples carry that time, and whoever compares hosts by it would get a
//! wrong answer.

use std::time::Duration;

use crate::controller::finding::{Finding, FindingKind, Loss};
use crate::notation::Name;
use crate::notation::time::{MonoTime, Now, WallTime, millis};
use crate::notation::words::lasting;

/// A clock that is off by less is right enough.
const WRONG_FROM: Duration = Duration::from_secs(5);

/// The offset of a host's clock from maestro's clock.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Skew {
    #[default]
    None,
    Ahead(Duration),
    Behind(Duration),
}

impl Skew {
    /// Returns the smallest skew that explains the timestamp of a sample taken between `earliest` and `latest`.
    fn of(timestamp: WallTime, earliest: WallTime, latest: WallTime) -> Skew {
        let ahead = timestamp - latest;
        let behind = earliest - timestamp;
        if ahead >= behind + WRONG_FROM {
            Skew::Ahead(ahead - behind)
        } else if behind >= ahead + WRONG_FROM {
            Skew::Behind(behind - ahead)
        } else {
            Skew::None
        }
    }

    fn has_direction_of(self, other: Skew) -> bool {
        std::mem::discriminant(&self) == std::mem::discriminant(&other)
    }

    fn distance(self, other: Skew) -> Duration {
        if self.has_direction_of(other) { self.size().abs_diff(other.size()) } else { self.size() + other.size() }
    }

    fn size(self) -> Duration {
        match self {
            Skew::None => Duration::ZERO,
            Skew::Ahead(size) | Skew::Behind(size) => size,
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct HostClock {
    /// When the newest sample was taken, by this clock.
    newest: Option<WallTime>,
    /// When that was last looked at, on maestro's clock.
    polled_at: MonoTime,
    /// The skew that the last new sample suggested.
    suspected: Skew,
    /// The skew that two consecutive samples have shown.
    confirmed: Skew,
}

impl HostClock {
    /// The daemon answers again, and may have been without samples meanwhile.
    pub(super) fn begin_anew(&mut self) {
        self.newest = None;
    }

    /// Takes in when the newest sample was taken. Says whether the clock is found to be right or wrong now, unlike before.
    pub(super) fn take_in(&mut self, newest: Option<WallTime>, now: Now) -> bool {
        let polled_at = std::mem::replace(&mut self.polled_at, now.mono);
        let previous = std::mem::replace(&mut self.newest, newest);
        let Some(newest) = newest.filter(|newest| Some(*newest) != previous) else { return false };
        // The look before has not shown it yet, so it was taken after that.
        let earliest = if previous.is_some() { now.wall_at(polled_at) } else { WallTime::ORIGIN };
        let skew = Skew::of(newest, earliest, now.wall);
        // One answer may have come late.
        let is_sure = skew.has_direction_of(std::mem::replace(&mut self.suspected, skew));
        let is_news = is_sure && skew.distance(self.confirmed) >= WRONG_FROM;
        if is_news {
            self.confirmed = skew;
        }
        is_news
    }

    pub(super) fn finding(&self, daemon: &Name) -> Option<Finding> {
        let kind = match self.confirmed {
            Skew::None => return None,
            Skew::Ahead(_) => FindingKind::ClockAhead,
            Skew::Behind(_) => FindingKind::ClockBehind,
        };
        let off_ms = millis(self.confirmed.size());
        let cure = format!(
            "it is {} off on {daemon}, by the clock of maestro's host, and each sample carries that time. `timedatectl` tells \
             whether a time service sets it",
            lasting(off_ms + if off_ms > 120_000 { 30_000 } else { 500 })
        );
        Some(Finding { loss: Loss::Time, ..Finding::new(kind, cure) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND_US: u64 = 1_000_000;

    /// The findings after some looks, one every five seconds. `sampled_s` says when the newest sample was taken, by the clock
    /// of the host, which began at the same time.
    fn found(sampled_s: impl Fn(u64) -> u64) -> Option<FindingKind> {
        let mut clock = HostClock::default();
        for second in (10_000..10_030).step_by(5) {
            let now = Now::from_micros(second * SECOND_US - 7, second * SECOND_US);
            clock.take_in(WallTime::from_timestamp(sampled_s(second) * SECOND_US), now);
        }
        clock.finding(&"node-2".into()).map(|finding| finding.kind)
    }

    #[test]
    fn a_clock_is_wrong_when_new_samples_come_with_other_times() {
        assert_eq!(found(|second| second + 3_600), Some(FindingKind::ClockAhead));
        assert_eq!(found(|second| second - 49), Some(FindingKind::ClockBehind));
        assert_eq!([found(|second| second + 2), found(|second| second - 4)], [None, None]);
        assert_eq!(found(|_| 9_000), None, "nothing is sampled any more");
        assert_eq!(found(|second| if second == 10_020 { 9_500 } else { second }), None, "an answer came late");
    }
}
