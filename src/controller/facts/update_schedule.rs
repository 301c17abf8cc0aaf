//! Computes when updaters tick. That determines when metric sets can be deleted safely, and when an updater can be
//! replaced.

mod exact;
mod intervals;
mod slow_sets;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

pub(crate) use self::exact::ExactTiming;
pub(crate) use self::intervals::Due;
pub(crate) use self::intervals::Intervals;
use super::workload::{move_work, tick_work};
use crate::config::model::{Fetch, Relations, Schedules, SetIdentity, Ticks, Updater, UpdaterMode};
use crate::desired::IndexedCluster;
use crate::ldmsd::timing::{FETCH_TIME, SETTLING_TIME, TICK_TIME};
use crate::util::time::fraction;
use crate::util::{Interval, Name, WallTime};

/// The minimum distance between the deletion of a metric set and an updater tick, unless a quarter of the interval is
/// less.
pub(crate) const TICK_MARGIN: Duration = TICK_TIME.saturating_add(DELETION_WINDOW).saturating_add(FETCH_TIME);
/// How much of [`TICK_MARGIN`] is spare: a deletion is still safe if it is sent this much later than planned.
pub(crate) const DELETION_WINDOW: Duration = Duration::from_millis(100);
/// A handover waits for the midpoint between two ticks, because a large aggregator takes a while to fetch tens of
/// thousands of sets. It waits at most this long after a tick.
pub(crate) const MAX_WAIT_AFTER_TICK: Duration = Duration::from_secs(5);
/// The time that a handover tries to leave before the next tick. The downstream aggregator has to look up the new
/// owner's sets, and does not update a set during the first second after that.
const LOOKUP_TIME: Duration = SETTLING_TIME.saturating_add(TICK_MARGIN);
/// A move may wait for a tick to look its sets up, and for another one to fetch them. The third is a margin.
const INTERVALS_PER_MOVE: u32 = 3;
/// The time from a failover until the new owners have fetched a few sets. It is twice the usual time.
const TAKEOVER_TIME: Duration = Duration::from_secs(4);
/// A takeover may also need the interval divided by this number. Long intervals leave room for slow ticks, and the new
/// owner's speed under the additional load is unknown.
const TAKEOVER_DIVISOR: u32 = 5;
/// The search for a time that is clear of all ticks gives up after this number of steps.
const MAX_SEARCH_STEPS: usize = 100;
/// Updaters with a longer interval take too long to look a set up at one tick and to fetch it at the next.
pub(crate) const MAX_FAST_INTERVAL: Duration = SETTLING_TIME.saturating_mul(2);

/// When the updaters of each group tick.
#[derive(Debug, Default)]
pub(crate) struct UpdateSchedule {
    /// The ticks of all updaters that fetch a group's sets: its own, and those of every downstream level.
    groups: BTreeMap<Name, BTreeSet<Ticks>>,
    intervals: BTreeMap<Name, Intervals>,
    /// The groups that the sets of each group reach, on any level.
    downstream: BTreeMap<Name, Vec<Name>>,
    exact: BTreeMap<Name, ExactTiming>,
    /// The fetches of each group that receives no samples at other times.
    fetches: BTreeMap<Name, Vec<Fetch>>,
    /// The ticks of an earlier configuration at which a store that a deletion can crash still fetches.
    pub(crate) outdated: BTreeSet<Ticks>,
}

impl UpdateSchedule {
    pub(crate) fn of(site: &IndexedCluster) -> UpdateSchedule {
        let Schedules { in_step, fetches, pushes, .. } = site.cluster.schedules(&site.relations);
        let mut schedule = UpdateSchedule::default();
        for (name, group) in &site.cluster.groups {
            let mut downstream = site.groups_downstream_of(&group.aggregators);
            downstream.remove(name);
            let groups = downstream.iter().copied().chain([name]).filter_map(|group| site.cluster.groups.get(group));
            let updaters = groups.flat_map(|group| &group.updaters);
            let ticks = updaters.flat_map(|updater| {
                [ticks_of(updater), in_step.get(&updater.name).or(pushes.get(&updater.name)).copied()]
            });
            schedule.groups.insert(name.clone(), ticks.flatten().collect());
            let intervals = Intervals::of(site, group, &fetches);
            let replacements = group.updaters.iter().filter_map(|Updater { name, .. }| {
                let fetched = fetches.get(name).into_iter().flatten().map(replacement_ticks);
                Some((name.clone(), fetched.chain(pushes.get(name).copied()).min_by_key(|ticks| ticks.interval())?))
            });
            let exact = ExactTiming::of(site, name, &intervals, &downstream, &in_step, replacements.collect());
            schedule.exact.insert(name.clone(), exact);
            schedule.intervals.insert(name.clone(), intervals);
            schedule.downstream.insert(name.clone(), downstream.into_iter().cloned().collect());
            let own: Option<Vec<_>> =
                group.updaters.iter().map(|updater| fetches.get(&updater.name).cloned()).collect();
            if let Some(own) = own {
                schedule.fetches.insert(name.clone(), own.concat());
            }
        }
        schedule
    }

    pub(crate) fn intervals(&self, group: &Name) -> &Intervals {
        self.intervals.get(group).unwrap_or(const { &Intervals::NONE })
    }

    /// Returns the intervals of a group, and those of each group downstream.
    fn onwards_from<'a>(&'a self, group: &'a Name) -> impl Iterator<Item = &'a Intervals> {
        self.downstream.get(group).into_iter().flatten().chain([group]).map(|group| self.intervals(group))
    }

    pub(crate) fn exact(&self, group: &Name) -> &ExactTiming {
        self.exact.get(group).unwrap_or(const { &ExactTiming::NONE })
    }

    /// Returns when the first sample is lost, if a group has served its ticks up to `served_until` and no later one.
    /// Returns `None` if a sample can be lost at any time.
    pub(crate) fn first_loss(&self, group: &Name, served_until: WallTime) -> Option<WallTime> {
        self.fetches.get(group)?.iter().map(|fetch| fetch.ticks.next_after(served_until) + fetch.on_offer_for).min()
    }

    /// Returns until when the takeover of `sets` metric sets can be put off without a loss; `None` if waiting is never
    /// free. `served_until` is as for [`Self::first_loss`].
    pub(crate) fn free_wait_end(
        &self,
        site: &IndexedCluster,
        group: &Name,
        sets: usize,
        served_until: WallTime,
    ) -> Option<WallTime> {
        site.cluster.groups.get(group).filter(|group| group.subscriptions.is_empty())?;
        let interval = self.fetches.get(group)?.iter().map(|fetch| fetch.ticks.interval()).min()?;
        let takeover = (TAKEOVER_TIME + move_work(sets)).max(interval / TAKEOVER_DIVISOR);
        Some(self.first_loss(group, served_until)? - takeover)
    }

    /// Returns the next tick of those of a group's own updaters whose interval exceeds [`MAX_FAST_INTERVAL`].
    pub(crate) fn next_slow_tick(&self, group: &Name, after: WallTime) -> Option<WallTime> {
        let slow = self.fetches.get(group)?.iter().filter(|fetch| fetch.ticks.interval() > MAX_FAST_INTERVAL);
        slow.map(|fetch| fetch.ticks.next_after(after)).min()
    }

    /// Returns the latest tick of a group's own updaters.
    pub(crate) fn last_tick(&self, group: &Name, time: WallTime) -> Option<WallTime> {
        self.fetches.get(group)?.iter().map(|fetch| time - fetch.ticks.since_last(time)).max()
    }

    pub(crate) fn has_ticks(&self, group: &Name, ticks: Ticks) -> bool {
        self.groups.get(group).is_some_and(|all| all.contains(&ticks))
    }

    /// Returns the time in which each updater has ticked that fetches a group's sets, on any level.
    pub(crate) fn all_ticked_after(&self, group: &Name) -> Duration {
        self.onwards_from(group).map(Intervals::all_arrived_after).max().unwrap_or_default()
    }

    /// Like [`Self::all_ticked_after`], but only for the leading updaters, which set the pace of a handover.
    pub(crate) fn handover_interval(&self, group: &Name) -> Duration {
        self.onwards_from(group).map(Intervals::leading_interval).max().unwrap_or_default()
    }

    /// Returns the longest time until the next sample of a set has passed a group and all levels downstream.
    pub(crate) fn transit_time(&self, group: &Name, set: SetIdentity<'_>, sampled: Option<Duration>) -> Duration {
        let levels = self.onwards_from(group).map(|intervals| intervals.first_lookup_after(None, [set]));
        levels.fold(sampled.unwrap_or_default(), Duration::saturating_add)
    }

    /// Returns the ticks of all updaters that fetch a daemon's sets, on any level.
    ///
    /// The sets may be deleted only between these ticks. Otherwise, a sample on its way to a store can be lost.
    pub(crate) fn ticks_affecting(&self, relations: &Relations, daemon: &Name) -> BTreeSet<Ticks> {
        let own = relations.group_of(daemon).into_iter();
        let groups = own.chain(relations.groups_above(daemon));
        groups.filter_map(|group| self.groups.get(group)).flatten().copied().collect()
    }

    /// Returns whether a daemon's sets are fetched so rarely, on any level, that a recovery must not wait for a tick.
    pub(crate) fn is_fetched_slowly(&self, relations: &Relations, daemon: &Name) -> bool {
        self.ticks_affecting(relations, daemon).iter().any(|ticks| ticks.interval() > MAX_FAST_INTERVAL)
    }
}

fn replacement_ticks(fetch: &Fetch) -> Ticks {
    Ticks::through(fetch.ticks.next_after(WallTime::ORIGIN) + fetch.on_offer_for, fetch.ticks.interval())
}

/// Returns how long a move at an interval may take: `at_least`, or [`INTERVALS_PER_MOVE`] intervals if that is longer.
pub(crate) fn move_timeout(interval: Duration, at_least: Duration) -> Duration {
    at_least.max(interval.saturating_mul(INTERVALS_PER_MOVE))
}

/// Returns how long after its time a tick may still be fetching and storing this number of metric sets.
pub(crate) fn tick_duration(sets: usize) -> Duration {
    TICK_MARGIN + tick_work(sets)
}

/// Returns the interval of an updater, or `None` if it is not positive or only the daemon knows it.
pub(crate) fn interval_of(updater: &Updater) -> Option<Duration> {
    updater.interval.duration().filter(|interval| !interval.is_zero())
}

/// Returns the schedule of an updater, or `None` if only the daemon knows it.
pub(crate) fn ticks_of(updater: &Updater) -> Option<Ticks> {
    Ticks::of(Some(&updater.interval), updater.offset.as_ref())
}

/// Returns the time until the next tick of any of these updaters.
pub(crate) fn until_next_tick(updaters: &[Updater], now: WallTime) -> Duration {
    updaters.iter().filter_map(ticks_of).map(|ticks| ticks.until_next(now)).min().unwrap_or_default()
}

/// Returns the time since the latest tick of any of these updaters; `None` if only the daemon knows their schedules.
pub(crate) fn since_last_tick(updaters: &[Updater], now: WallTime) -> Option<Duration> {
    updaters.iter().filter_map(ticks_of).map(|ticks| ticks.since_last(now)).min()
}

/// Returns the time until an updater has ticked in the current interval, which began at the last multiple of the
/// interval.
///
/// A daemon counts an updater's first tick from the next multiple of its interval. An updater that is started between a
/// multiple and its offset therefore misses that tick, as seen on 4.4, 4.5 and the development branch. The updater that
/// it replaces must still be running then, and until the other updaters have gone through the daemon's `sets`: a stop
/// cancels a tick that waits for them.
pub(crate) fn until_current_tick_done(updater: &Updater, sets: usize, now: WallTime) -> Duration {
    let Some(interval) = interval_of(updater) else { return Duration::ZERO };
    let offset = match updater.mode {
        // The updater uses the offsets of its sets, which a daemon accepts up to half of the interval.
        UpdaterMode::Auto => fraction(interval, 2),
        _ => updater.offset.as_ref().and_then(Interval::duration).unwrap_or_default(),
    };
    if offset >= interval {
        return Duration::ZERO;
    }
    let margin = if offset.is_zero() { Duration::ZERO } else { TICK_TIME };
    let done = offset + (margin + tick_work(sets)).min(fraction(interval - offset, 2));
    done.saturating_sub(now.phase(interval))
}

/// Returns the wait until `time` is clear of one schedule's ticks, or `None` if it already is. A tick that fetches
/// `sets` metric sets counts as running for at most half of the interval.
fn until_clear_of_ticks(ticks: Ticks, sets: usize, time: WallTime) -> Option<Duration> {
    let before = TICK_MARGIN.min(fraction(ticks.interval(), 4));
    let after = (before + tick_work(sets)).min(fraction(ticks.interval(), 2));
    if ticks.since_last(time) < after {
        Some(after - ticks.since_last(time))
    } else if ticks.until_next(time) < before {
        Some(ticks.until_next(time) + after)
    } else {
        None
    }
}

/// Returns the wait until a time that is clear of all ticks, each of which stores `sets` metric sets. If there is none
/// soon, only the fastest updater counts.
pub(crate) fn until_deletion_is_safe(from: WallTime, ticks: &BTreeSet<Ticks>, sets: usize) -> Duration {
    let mut wait = Duration::ZERO;
    for _ in 0..MAX_SEARCH_STEPS {
        match ticks.iter().filter_map(|ticks| until_clear_of_ticks(*ticks, sets, from + wait)).max() {
            Some(longer) => wait += longer,
            None => return wait,
        }
    }
    let fastest = ticks.iter().min_by_key(|ticks| ticks.interval());
    fastest.and_then(|fastest| until_clear_of_ticks(*fastest, sets, from)).unwrap_or_default()
}

/// Returns the wait until the best time to stop a producer in a handover: the midpoint between two ticks, or earlier if
/// [`LOOKUP_TIME`] or [`MAX_WAIT_AFTER_TICK`] requires it. Each tick stores `sets` metric sets.
pub(crate) fn until_best_handover(from: WallTime, ticks: &BTreeSet<Ticks>, sets: usize) -> Duration {
    let shortest = ticks.iter().map(|ticks| ticks.interval()).min().unwrap_or_default();
    let around = |time: WallTime| {
        let since_last = ticks.iter().map(|ticks| ticks.since_last(time)).min().unwrap_or_default();
        (since_last, ticks.iter().map(|ticks| ticks.until_next(time)).min().unwrap_or_default())
    };
    let mut until_safe = until_deletion_is_safe(from, ticks, sets);
    // In the short gap between the ticks of two levels, a sample is still on its way to the stores.
    for _ in ticks {
        let (since_last, until_next) = around(from + until_safe);
        if since_last + until_next < fraction(shortest, 4) {
            until_safe += until_next + until_deletion_is_safe(from + until_safe + until_next, ticks, sets);
        }
    }
    let (since_last, until_next) = around(from + until_safe);
    let gap = since_last + until_next;
    let best = fraction(gap, 2).min(gap.saturating_sub(LOOKUP_TIME)).min(MAX_WAIT_AFTER_TICK);
    until_safe + best.saturating_sub(since_last)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::util::time::micros;
    use proptest::prelude::*;

    fn safe_in_us(wall_us: u64, ticks: &BTreeSet<Ticks>) -> u64 {
        micros(until_deletion_is_safe(WallTime::from_micros(wall_us), ticks, 0))
    }

    fn best_in_us(wall_us: u64, ticks: &BTreeSet<Ticks>) -> u64 {
        micros(until_best_handover(WallTime::from_micros(wall_us), ticks, 0))
    }

    fn until_ticked_us(updater: &Updater, wall_us: u64) -> u64 {
        micros(until_current_tick_done(updater, 0, WallTime::from_micros(wall_us)))
    }

    fn any_ticks() -> impl Strategy<Value = Ticks> {
        let intervals = prop_oneof![Just(200_000u64), Just(1_000_000), Just(2_000_000), 4u64..20_000_000];
        (intervals, 0u64..20_000_000)
            .prop_map(|(interval_us, offset)| Ticks { interval_us, offset_us: offset % interval_us })
    }

    fn distance_us(ticks: Ticks, wall_us: u64) -> u64 {
        let phase_us = (wall_us + ticks.interval_us - ticks.offset_us) % ticks.interval_us;
        phase_us.min(ticks.interval_us - phase_us)
    }

    #[test]
    fn deletion_also_avoids_the_ticks_of_a_slow_downstream_updater() {
        let fast = Ticks { interval_us: 1_000_000, offset_us: 100_000 };
        let slow = Ticks { interval_us: 5_000_000, offset_us: 600_000 };
        assert_eq!(safe_in_us(500_000, &[fast].into()), 0);
        let wait_us = safe_in_us(500_000, &[fast, slow].into());
        assert!(distance_us(fast, 500_000 + wait_us) >= 250_000, "{wait_us}");
        assert!(distance_us(slow, 500_000 + wait_us) >= 250_000, "{wait_us}");
    }

    #[test]
    fn deletion_waits_until_a_tick_has_stored_all_its_sets() {
        let wait_ms = |interval_us: u64, sets: usize| {
            let ticks = [Ticks { interval_us, offset_us: 0 }].into();
            until_deletion_is_safe(WallTime::from_micros(60_300_000), &ticks, sets).as_millis()
        };
        assert_eq!([8, 50_000].map(|sets| wait_ms(10_000_000, sets)), [0, 1_950]);
        assert_eq!(wait_ms(1_000_000, 50_000), 200, "half of the interval is the limit");
    }

    #[test]
    fn handover_waits_for_the_midpoint_between_ticks_if_the_lookup_still_fits() {
        let waits_us = |interval_us: u64, since_us: u64| {
            let below = Ticks { interval_us, offset_us: 100_000 };
            let above = Ticks { interval_us, offset_us: 300_000 };
            best_in_us(60_000_000 + 300_000 + since_us, &[below, above].into())
        };
        assert_eq!([0, 250_000, 400_000].map(|since_us| waits_us(1_000_000, since_us)), [250_000, 0, 0]);
        assert_eq!([0, 250_000, 600_000].map(|since_us| waits_us(2_000_000, since_us)), [550_000, 300_000, 0]);
        assert_eq!([0, 250_000, 2_500_000].map(|since_us| waits_us(5_000_000, since_us)), [2_400_000, 2_150_000, 0]);
        assert_eq!(waits_us(60_000_000, 0), 5_000_000);
        assert_eq!(best_in_us(7, &BTreeSet::new()), 0);
    }

    #[test]
    fn handover_waits_for_the_tick_of_the_last_level() {
        let ticks = [2_000_000, 4_000_000].map(|offset_us| Ticks { interval_us: 20_000_000, offset_us });
        assert_eq!(best_in_us(62_500_000, &ticks.into()), 6_500_000);
    }

    #[test]
    fn updater_is_removed_after_the_tick_that_its_successor_misses() {
        let updater = |mode, offset_us| Updater {
            name: "updtr_0".into(),
            mode,
            interval: Interval::from_us(1_000_000),
            offset: Some(Interval::from_us(offset_us)),
            has_default_offset: false,
            displaced_offset: None,
            perm: None,
            producers: vec![".*".into()],
            sets: Vec::new(),
        };
        let waits_us = |phase_us: u64| until_ticked_us(&updater(UpdaterMode::Pull, 300_000), 7_000_000 + phase_us);
        assert_eq!([0, 100_000, 350_000].map(waits_us), [400_000, 300_000, 50_000]);
        assert_eq!([400_000, 700_000, 999_999].map(waits_us), [0, 0, 0]);
        let at_us = 7_100_000;
        assert_eq!(until_ticked_us(&updater(UpdaterMode::Pull, 0), at_us), 0, "no tick depends on it");
        assert_eq!(until_ticked_us(&updater(UpdaterMode::Pull, -300_000), at_us), 0);
        assert_eq!(until_ticked_us(&updater(UpdaterMode::Auto, 0), at_us), 500_000);
    }

    proptest! {
        #[test]
        fn deletion_keeps_its_margin_from_the_ticks(wall_us in 0u64..10_000_000_000, ticks in any_ticks()) {
            let wait_us = safe_in_us(wall_us, &[ticks].into());
            prop_assert!(wait_us < ticks.interval_us);
            let distance_us = distance_us(ticks, wall_us + wait_us);
            prop_assert!(distance_us >= 250_000.min(ticks.interval_us / 4), "{}", distance_us);
        }

        #[test]
        fn deletion_always_avoids_the_fastest_of_many_updaters(
            wall_us in 0u64..10_000_000_000,
            ticks in proptest::collection::btree_set(any_ticks(), 1..6),
        ) {
            let wait_us = safe_in_us(wall_us, &ticks);
            let fastest = *ticks.iter().min_by_key(|ticks| ticks.interval_us).unwrap();
            prop_assert!(distance_us(fastest, wall_us + wait_us) >= 250_000.min(fastest.interval_us / 4));
        }
    }
}
