//! Turns the fetch counters of one metric set into lost samples.
//!
//! A fetch is *missed* if it is skipped, finds no new sample, or never runs. It counts as a lost sample only after a
//! later reading has shown that the set still advances. A set that stands still has other checks, which count its loss.

use std::ops::AddAssign;
use std::time::Duration;

use crate::agent::LATE_REPLY_AGE;
use crate::controller::facts::copies::is_late;
use crate::ldmsd::status::FetchCounts;
use crate::util::time::{micros, times};
use crate::util::{MonoTime, Name};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Misses {
    pub(super) skipped: u64,
    /// The fetches that came before their sample.
    pub(super) early: u64,
    /// The ticks that never ran. No counter shows them.
    pub(super) omitted: u64,
}

impl Misses {
    pub(super) fn total(self) -> u64 {
        self.skipped + self.early + self.omitted
    }
}

impl AddAssign for Misses {
    fn add_assign(&mut self, other: Misses) {
        self.skipped += other.skipped;
        self.early += other.early;
        self.omitted += other.omitted;
    }
}

/// The misses of a set that first showed in the reading at `seen_at`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Gap {
    /// The time of the previous reading.
    pub(super) after: MonoTime,
    pub(super) seen_at: MonoTime,
    pub(super) misses: Misses,
}

/// What one reading shows about a set.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Entry {
    /// The fetches that were due since the previous reading.
    pub(super) due: u64,
    /// The misses with which a gap has begun.
    pub(super) suspected: u64,
    /// An earlier gap, after which the set has had a new sample.
    pub(super) confirmed: Option<Gap>,
}

#[derive(Debug)]
pub(super) struct Ledger {
    pub(super) producer: Name,
    pub(super) interval: Duration,
    counts: FetchCounts,
    since: MonoTime,
    read_at: MonoTime,
    missed_at: Option<MonoTime>,
    unconfirmed: Option<Gap>,
    /// The fetches in the consecutive readings without a new sample.
    stalled: usize,
    /// The time for which no tick has been counted; `None` unless a tick is due in each interval.
    uncounted: Option<Duration>,
}

impl Ledger {
    pub(super) fn new(producer: Name, interval: Duration, counts: FetchCounts, now: MonoTime) -> Ledger {
        Ledger {
            producer,
            interval,
            counts,
            since: now,
            read_at: now,
            missed_at: None,
            unconfirmed: None,
            stalled: 0,
            uncounted: None,
        }
    }

    /// Sets whether the set should be fetched in each interval, so that a missing tick is a miss.
    pub(super) fn expecting_each_tick(self, is_expected: bool) -> Ledger {
        Ledger { uncounted: is_expected.then(|| self.uncounted.unwrap_or_default()), ..self }
    }

    /// Returns how many ticks are missing, if `counted` have run in `elapsed`.
    fn count_omitted(&mut self, counted: u64, elapsed: Duration) -> u64 {
        let Some(uncounted) = &mut self.uncounted else { return 0 };
        let (interval_us, margin_us) = (micros(self.interval), micros(self.interval.max(LATE_REPLY_AGE)));
        let uncounted_us = micros(*uncounted + elapsed).saturating_sub(counted * interval_us);
        // The latest tick may still run, and a reading may be late.
        let omitted = uncounted_us.saturating_sub(margin_us) / interval_us;
        *uncounted = Duration::from_micros(uncounted_us - omitted * interval_us);
        omitted
    }

    /// Returns whether `counts` show fetches without a new sample since the previous reading.
    pub(super) fn has_early_fetches(&self, counts: FetchCounts) -> bool {
        counts.oversampled != self.counts.oversampled
    }

    /// Takes in the counters, which the daemon has read `elapsed` after the previous ones. Returns `None` if the set has
    /// been looked up again, or another updater has fetched it meanwhile.
    pub(super) fn record(&mut self, counts: FetchCounts, elapsed: Duration, now: MonoTime) -> Option<Entry> {
        let FetchCounts { completed, skipped, oversampled } = counts.since(self.counts)?;
        let due = u64::from(completed) + u64::from(skipped);
        // After a skip, a fetch from before the previous reading may have completed.
        let most = elapsed.as_micros() / self.interval.as_micros() + 1 + u128::from(skipped > 0);
        if u128::from(due) > most {
            return None;
        }
        let after = std::mem::replace(&mut self.read_at, now);
        self.counts = counts;

        let omitted = self.count_omitted(due, elapsed);
        let due = due + omitted;
        let mut misses = Misses { skipped: skipped.into(), early: oversampled.into(), omitted };
        if misses.total() > 0 {
            self.missed_at = Some(now);
        }
        let mut entry = Entry { due, ..Entry::default() };
        if completed <= oversampled {
            self.stalled += usize::try_from(due).unwrap_or_default();
        } else if is_late(times(self.interval, std::mem::take(&mut self.stalled)), self.interval) {
            (self.unconfirmed, misses) = (None, Misses::default());
        } else {
            entry.confirmed = self.unconfirmed.take();
        }
        if let Some(gap) = &mut self.unconfirmed {
            gap.misses += misses;
        } else if misses.total() > 0 {
            self.unconfirmed = Some(Gap { after, seen_at: now, misses });
            entry.suspected = misses.total();
        }
        Some(entry)
    }

    /// Returns whether the last two readings show a new sample.
    pub(super) fn has_advanced(&self) -> bool {
        self.read_at > self.since && self.stalled == 0
    }

    /// Confirms the latest gap without another reading, if the set has both skipped fetches and had a new sample.
    pub(super) fn take_skips(&mut self) -> Option<Gap> {
        self.unconfirmed.take_if(|gap| gap.misses.skipped > 0 && self.stalled == 0)
    }

    /// Returns whether this copy had a new sample at each tick while a downstream copy had a `gap`; `None` if the
    /// readings do not cover that time.
    pub(super) fn was_complete_during(&self, gap: &Gap) -> Option<bool> {
        // The next level fetches up to an interval later.
        if self.missed_at.is_some_and(|time| time + self.interval >= gap.after) {
            return Some(false);
        }
        (self.since <= gap.after && self.read_at >= gap.seen_at).then_some(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::fakes::{at, name};

    /// Returns the confirmed misses of a set at 1 s, from readings of completed and skipped fetches that are 5 s apart.
    fn lost(readings: &[(u32, u32)]) -> Option<u64> {
        let mut ledger = Ledger::new(name("s-1-ep"), Duration::from_secs(1), FetchCounts::default(), at(0).mono)
            .expecting_each_tick(true);
        let entries = (1..).zip(readings).map(|(number, &(completed, skipped))| {
            let counts = FetchCounts { completed, skipped, oversampled: 0 };
            let entry = ledger.record(counts, Duration::from_secs(5), at(5 * number).mono)?;
            Some(entry.confirmed.map_or(0, |gap| gap.misses.total()))
        });
        entries.sum()
    }

    #[test]
    fn misses_count_once_the_set_has_advanced_again() {
        assert_eq!(lost(&[(3, 2)]), Some(0));
        assert_eq!(lost(&[(3, 2), (7, 3), (12, 3)]), Some(3));
    }

    #[test]
    fn ticks_that_never_ran_are_lost_and_a_late_one_is_not() {
        assert_eq!(lost(&[(4, 0), (10, 0), (14, 0), (20, 0), (25, 0)]), Some(0));
        assert_eq!(lost(&[(4, 0), (8, 0), (11, 0), (16, 0)]), Some(3), "the fourth may still run");
    }

    #[test]
    fn set_that_stood_still_loses_nothing_here() {
        assert_eq!(lost(&[(3, 2), (3, 7), (3, 12), (6, 14), (11, 14)]), Some(0));
    }

    #[test]
    fn counters_are_useless_after_a_reset_or_a_faster_updater() {
        assert_eq!([lost(&[(5, 0), (2, 0)]), lost(&[(5, 0), (22, 0)])], [None, None]);
    }
}
