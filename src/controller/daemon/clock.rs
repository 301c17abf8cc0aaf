//! Detects a wrong clock on a daemon's host. Samples carry the host's time, so a wrong clock distorts any comparison
//! between hosts.

mod small_errors;

use std::time::Duration;

use self::small_errors::SmallError;
use crate::controller::facts::finding::Finding;
use crate::report::catalog::daemons::ClockSkew;
use crate::util::Name;
use crate::util::time::{MonoTime, Now, WallTime};

/// The smallest skew, or change of the skew, that is reported.
const MIN_REPORTED_SKEW: Duration = Duration::from_secs(5);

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
        if ahead >= behind + MIN_REPORTED_SKEW {
            Skew::Ahead(ahead - behind)
        } else if behind >= ahead + MIN_REPORTED_SKEW {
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

/// Estimates the skew of a host's clock from the timestamps of its samples.
#[derive(Debug, Default)]
pub(super) struct HostClock {
    /// The timestamp of the newest sample, by the host's clock.
    newest: Option<WallTime>,
    /// When the samples were last polled.
    polled_at: Option<MonoTime>,
    /// The skew that the last new sample suggested.
    suspected: Skew,
    /// The skew that two consecutive samples have shown.
    confirmed: Skew,
    /// When the last poll was sent, if that is known.
    asked_at: Option<MonoTime>,
    small_error: SmallError,
}

impl HostClock {
    /// Forgets the newest sample, because the daemon may not have sampled while it was down.
    pub(super) fn on_daemon_up(&mut self) {
        self.newest = None;
    }

    /// Forgets the time of the last poll, because the daemon may have responded much earlier.
    pub(super) fn forget_poll_time(&mut self) {
        self.polled_at = None;
    }

    /// Looks for a small error in a poll, before [`Self::record_newest_sample`] gets it. `max_age` is how old the
    /// sample can be, if that is known. Returns whether the finding has changed.
    pub(super) fn record_poll(
        &mut self,
        newest: Option<WallTime>,
        max_age: Option<Duration>,
        asked_at: Option<MonoTime>,
        now: Now,
    ) -> bool {
        let previous_poll = std::mem::replace(&mut self.asked_at, asked_at);
        let is_new = self.newest.is_some() && newest > self.newest;
        let Some(((newest, max_age), asked_at)) = newest.zip(max_age).zip(asked_at).filter(|_| is_new) else {
            return false;
        };
        let earliest =
            (now.wall_at(asked_at) - max_age).max(previous_poll.map_or(WallTime::ORIGIN, |time| now.wall_at(time)));
        self.small_error.record(newest, earliest..now.wall)
    }

    /// Records the timestamp of the daemon's newest sample. Returns whether the confirmed skew has changed.
    pub(super) fn record_newest_sample(&mut self, newest: Option<WallTime>, now: Now) -> bool {
        let previous_poll = self.polled_at.replace(now.mono);
        let previous = std::mem::replace(&mut self.newest, newest);
        let Some(newest) = newest else { return false };
        if previous == Some(newest) {
            return false;
        }
        let earliest = match previous_poll {
            // The previous poll showed another sample, so this one was taken later.
            Some(polled_at) if previous.is_some() => now.wall_at(polled_at),
            _ => WallTime::ORIGIN,
        };
        let skew = Skew::of(newest, earliest, now.wall);
        // A single response may have been late.
        let is_confirmed = skew.has_direction_of(self.suspected);
        self.suspected = skew;
        let has_changed = is_confirmed && skew.distance(self.confirmed) >= MIN_REPORTED_SKEW;
        if has_changed {
            (self.confirmed, self.small_error) = (skew, SmallError::default());
        }
        has_changed
    }

    pub(super) fn finding(&self, daemon: &Name) -> Option<Finding> {
        let is_ahead = match self.confirmed {
            Skew::None => return self.small_error.finding(daemon),
            Skew::Ahead(_) => true,
            Skew::Behind(_) => false,
        };
        let skew = self.confirmed.size();
        let example = daemon.clone();
        Some(Finding::new(move |all| ClockSkew { daemons: all.places, is_ahead, example: example.clone(), skew }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::facts::finding::FindingTotals;

    const SECOND_US: u64 = 1_000_000;

    /// Returns whether the clock is reported as ahead or as behind after some polls, 5 s apart. `sampled_s` maps the
    /// time of a poll to the timestamp of the newest sample, both in seconds.
    fn is_ahead(sampled_s: impl Fn(u64) -> u64) -> Option<bool> {
        let mut clock = HostClock::default();
        for second in (10_000..10_030).step_by(5) {
            let now = Now::from_micros(second * SECOND_US - 7, second * SECOND_US);
            clock.record_newest_sample(WallTime::from_timestamp(sampled_s(second) * SECOND_US), now);
        }
        let condition = clock.finding(&"node-2".into())?.condition(FindingTotals::default());
        Some(condition.details.get::<ClockSkew>().unwrap().is_ahead)
    }

    #[test]
    fn clock_is_wrong_if_new_samples_consistently_have_other_times() {
        assert_eq!(is_ahead(|second| second + 3_600), Some(true));
        assert_eq!(is_ahead(|second| second - 49), Some(false));
        assert_eq!([is_ahead(|second| second + 2), is_ahead(|second| second - 4)], [None, None]);
        assert_eq!(is_ahead(|_| 9_000), None, "nothing is sampled any more");
        assert_eq!(is_ahead(|second| if second == 10_020 { 9_500 } else { second }), None, "an answer came late");
    }
}
