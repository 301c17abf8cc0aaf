//! Chooses the interval of a boost. The longest of these applies:
//!
//! | Limit | Interval |
//! |---|---|
//! | The estimated capacity | All boosts together keep the daemon busy for at most half of the time |
//! | Many sets, or an unknown number | A tenth of the regular interval, or less while that saves a sample |
//! | The daemon has fallen silent under the boost | As for many sets, and half as long again as before, up to a third of the regular interval |
//!
//! The estimate alone is not enough: a daemon that is slower than assumed stops responding, and its updater can then not
//! be deleted.

use std::time::Duration;

use crate::config::model::{Ticks, Updater};
use crate::controller::facts::boost_request::{BoostKind, BoostRequest};
use crate::controller::facts::update_schedule::ExactTiming;
use crate::controller::facts::workload::{fetch_work, match_work, tick_work};
use crate::ldmsd::timing::{CONNECT_TIME, FETCH_TIME, SETTLING_TIME};
use crate::util::WallTime;
use crate::util::alternation::MAX_NAMES_PER_ALTERNATION;

/// Every interval is an integer fraction or a multiple of this time, so that a tick falls just after the one-second
/// delay between the lookup of a set and its first update.
pub(super) const JUST_MORE_THAN_A_SECOND: Duration = SETTLING_TIME.saturating_add(FETCH_TIME);
/// The possible numbers of ticks in [`JUST_MORE_THAN_A_SECOND`]. They are few, because a new interval needs a new
/// updater.
const TICK_RATES: [u32; 4] = [10, 5, 2, 1];
/// A daemon that is ten times slower than assumed still fetches this many sets in half of the shortest interval.
pub(super) const FEW_SETS: usize = 500;
/// How many ticks a boost for many sets has in one regular interval.
const MAX_SPEEDUP: u32 = 10;
/// With fewer ticks than this, a boost could not look a set up and fetch it within one regular interval.
const MIN_SPEEDUP: u32 = 3;
/// A running boost delays the next move and makes a failover inexact, for all sets. The slow sets of a group therefore get
/// no longer interval than this, or than its fastest sets.
const MAX_BESIDE_FASTER_SETS: Duration = JUST_MORE_THAN_A_SECOND.saturating_mul(2);

/// How many sets a boost fetches, together with the others of its size.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Volume {
    Few,
    Many,
    Unknown,
    /// Any number, for an updater that maestro leaves behind.
    Lasting,
}

/// The interval of one boost, and what it depends on.
#[derive(Debug)]
pub(super) struct Pace {
    /// When the samples of each regular updater are replaced.
    replacements: Vec<Ticks>,
    levels: u32,
    urgency: Urgency,
    /// The interval for many sets.
    gentle: Duration,
    /// The longest interval after any number of silences.
    slowest: Duration,
    /// When the boost started, or the daemon last ended a silence.
    since: Option<WallTime>,
    /// The shortest interval that is left after the silences of the daemon.
    after_silence: Duration,
}

/// What a slow boost would cost.
#[derive(Debug, Clone, Copy)]
enum Urgency {
    None,
    /// A failover waits for the boost, or each message arrives twice until it has done its job.
    Prompt,
    /// The sample that is on offer at this time, or at the start of the boost if that is later.
    Sample(WallTime),
}

impl Pace {
    /// Returns the pace of a boost that stands in for some regular `updaters`.
    pub(super) fn new<'u>(
        updaters: impl Iterator<Item = &'u Updater> + Clone,
        request: &BoostRequest,
        timing: &ExactTiming,
    ) -> Pace {
        let next_fetch =
            updaters.clone().map(|updater| timing.next_fetch(updater, request.served_until?)).min().flatten();
        let urgency = match request.kind {
            BoostKind::Start | BoostKind::Overlap { doubles_messages: false } => Urgency::None,
            BoostKind::Return if request.served_until.is_none() => Urgency::None,
            BoostKind::Probe | BoostKind::Overlap { doubles_messages: true } => Urgency::Prompt,
            BoostKind::Move | BoostKind::UnknownSets | BoostKind::Return | BoostKind::Refetch => {
                Urgency::Sample(next_fetch.unwrap_or(WallTime::ORIGIN))
            }
        };
        let replacements: Vec<Ticks> = updaters.filter_map(|updater| timing.replacement_ticks(updater)).collect();
        let intervals = || replacements.iter().map(|ticks| ticks.interval());
        let (shortest, longest) = (intervals().min().unwrap_or_default(), intervals().max().unwrap_or_default());
        let of_group = timing.shortest_interval().unwrap_or(shortest);
        let for_sets_at = |regular| gentle(regular).min(gentle(of_group).max(MAX_BESIDE_FASTER_SETS));
        Pace {
            // At a start, the faster sets have no sample to lose or to double.
            gentle: for_sets_at(if request.kind == BoostKind::Start { longest } else { shortest }),
            slowest: round_down((MIN_SPEEDUP * for_sets_at(longest)).min(longest / MIN_SPEEDUP)),
            replacements,
            levels: timing.levels,
            urgency,
            since: None,
            after_silence: Duration::ZERO,
        }
    }

    /// Returns the interval for a boost that fetches `sets`, whatever the capacity of the daemon.
    pub(super) fn interval(&mut self, volume: Volume, sets: usize, now: WallTime) -> Duration {
        let since = *self.since.get_or_insert(now);
        if volume == Volume::Few && self.after_silence.is_zero() {
            return Duration::ZERO;
        }
        let limit = match self.urgency {
            Urgency::None => None,
            Urgency::Prompt => Some(JUST_MORE_THAN_A_SECOND),
            Urgency::Sample(offered_at) => self.slowest_in_time(since, offered_at, sets, now),
        };
        let limit = limit.filter(|_| volume != Volume::Lasting);
        limit.map_or(self.gentle, |limit| limit.min(self.gentle)).max(self.after_silence)
    }

    /// Returns the longest interval that takes a sample through all levels before it is replaced; `None` once it has been.
    fn slowest_in_time(&self, since: WallTime, offered_at: WallTime, sets: usize, now: WallTime) -> Option<Duration> {
        // No pace saves a sample that is replaced before this time.
        let earliest_fetch = since + SETTLING_TIME + fetch_work(sets);
        let lost_at = self.replacements.iter().map(|ticks| ticks.next_after(offered_at.max(earliest_fetch))).min()?;
        let for_ticks = (lost_at - since).saturating_sub(CONNECT_TIME + SETTLING_TIME + tick_work(sets));
        // Each level needs a tick for its lookups, and the last one another to fetch. One tick is spare.
        (now < lost_at).then(|| round_down(for_ticks / (self.levels + 2)))
    }

    /// Records that the daemon has fallen silent under a boost with the `current` interval.
    pub(super) fn slow_down(&mut self, current: Duration) {
        (self.since, self.after_silence) = (None, round_up(current * 3 / 2).min(self.slowest));
    }

    /// Starts over, for a boost that is repeated.
    pub(super) fn restart(&mut self) {
        self.since = None;
    }

    pub(super) fn owes_sample(&self) -> bool {
        matches!(self.urgency, Urgency::Sample(_))
    }
}

/// Returns the interval that causes at most ten times the work of a `regular` one.
pub(super) fn gentle(regular: Duration) -> Duration {
    round_up(regular / MAX_SPEEDUP)
}

/// Returns the CPU time for one tick of a boost. Its producers offer `offered` sets, and its match list names `named`
/// of them. 0 means that all sets are fetched.
pub(super) fn work_per_tick(named: usize, offered: usize) -> Duration {
    let fetched = if named == 0 { offered } else { named };
    let matches = named.div_ceil(MAX_NAMES_PER_ALTERNATION).saturating_mul(offered);
    fetch_work(fetched).saturating_add(match_work(matches))
}

/// Returns the shortest interval at which a daemon may be given this work.
pub(super) fn interval_for(work_per_tick: Duration) -> Duration {
    round_up(work_per_tick.saturating_mul(2))
}

/// Returns the longest possible interval within `at_most`, or else the shortest.
fn round_down(at_most: Duration) -> Duration {
    let count = at_most.as_micros() / JUST_MORE_THAN_A_SECOND.as_micros();
    let multiple = JUST_MORE_THAN_A_SECOND.saturating_mul(u32::try_from(count).unwrap_or(u32::MAX));
    let fractions = TICK_RATES.into_iter().map(|rate| JUST_MORE_THAN_A_SECOND / rate);
    round_up(fractions.filter(|interval| *interval <= at_most).fold(multiple, Duration::max))
}

fn round_up(at_least: Duration) -> Duration {
    let multiple = || {
        let count = at_least.as_micros().div_ceil(JUST_MORE_THAN_A_SECOND.as_micros());
        JUST_MORE_THAN_A_SECOND.saturating_mul(u32::try_from(count).unwrap_or(u32::MAX))
    };
    let mut fractions = TICK_RATES.into_iter().map(|rate| JUST_MORE_THAN_A_SECOND / rate);
    fractions.find(|interval| *interval >= at_least).unwrap_or_else(multiple)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn interval_ms(named: usize, offered: usize) -> u128 {
        interval_for(work_per_tick(named, offered)).as_millis()
    }

    #[test]
    fn more_sets_are_fetched_less_often() {
        let intervals = [0, 5_000, 10_000, 50_000, 1_000_000].map(|offered| interval_ms(0, offered));
        assert_eq!(intervals, [105, 105, 210, 1_050, 21_000]);
    }

    #[test]
    fn matching_names_against_many_sets_lengthens_the_interval() {
        let cases = [(500, 20_000), (500, 100_000), (5_000, 10_000), (20_000, 20_000)];
        assert_eq!(cases.map(|(named, offered)| interval_ms(named, offered)), [105, 525, 525, 4_200]);
    }
}
