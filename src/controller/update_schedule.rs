//! Says when updaters tick. From that follows when sets may be deleted, and when an updater has made the tick that its
//! successor misses.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::cluster::{Relations, Ticks, Updater, UpdaterMode};
use crate::desired::Site;
use crate::notation::time::{WallTime, fraction};
use crate::notation::{Interval, Name};

/// Sets are deleted at least so far from the ticks of updaters, or a quarter of the interval if that is less. A fetch
/// may be outstanding for some 45 ms.
pub(super) const TICK_MARGIN: Duration = Duration::from_millis(250);
/// A hand-over waits for the middle between two ticks, but not for longer than this: a large aggregator takes a while to
/// fetch tens of thousands of sets.
const FAR_ENOUGH: Duration = Duration::from_secs(5);
/// If it can, a hand-over leaves so much time before the next tick. A daemon does not update a set during the first second
/// after it has looked the set up, and it has to look up the sets of the new owner.
const TO_LOOK_UP: Duration = Duration::from_millis(1_250);
/// The search for a moment that is far from all ticks ends after so many steps.
const MOST_STEPS_TO_CALM: usize = 100;
/// So long after the time of a tick, the updater is taken to have made it: clocks differ by some milliseconds.
const AFTER_A_TICK: Duration = Duration::from_millis(100);

/// For each group of aggregators, the ticks of all updaters that fetch its sets, on its own level and on all above.
#[derive(Debug, Default)]
pub(super) struct UpdateSchedule {
    groups: BTreeMap<Name, BTreeSet<Ticks>>,
}

impl UpdateSchedule {
    pub(super) fn of(site: &Site) -> UpdateSchedule {
        let Site { cluster, relations, .. } = site;
        let groups = cluster.groups.keys().map(|name| {
            let mut above: BTreeSet<&Name> = [name].into();
            let mut level = vec![name];
            while let Some(group) = level.pop().and_then(|name| cluster.groups.get(name)) {
                let collecting = group.aggregators.iter().flat_map(|aggregator| relations.collected_by(aggregator));
                level.extend(collecting.map(|(group, _)| group).filter(|group| above.insert(group)));
            }
            let groups = above.into_iter().filter_map(|name| cluster.groups.get(name));
            (name.clone(), groups.flat_map(|group| &group.updaters).filter_map(ticks).collect())
        });
        UpdateSchedule { groups: groups.collect() }
    }

    /// The ticks of the updaters that fetch sets of a daemon, on its level and on all above. The sets may be deleted only
    /// far from these: a storing daemon of the development line dies if a set is deleted while it fetches the set
    /// ([`crate::ldmsd::operations::deadly`]).
    pub(super) fn ticks_affecting(&self, relations: &Relations, daemon: &Name) -> BTreeSet<Ticks> {
        let own = relations.group_of(daemon).into_iter();
        let groups = own.chain(relations.collected_by(daemon).iter().map(|(group, _)| group));
        groups.filter_map(|group| self.groups.get(group)).flatten().copied().collect()
    }

    /// How long sets may be deleted from a moment on that is far enough from all ticks: so much of the distance is spare.
    pub(super) const DELETION_WINDOW: Duration = Duration::from_millis(100);
}

pub(super) fn slowest_interval<'a>(updaters: impl IntoIterator<Item = &'a Updater>) -> Duration {
    updaters.into_iter().filter_map(interval_of).max().unwrap_or_default()
}

/// How long until the next tick of any of these updaters.
pub(super) fn until_next_tick(updaters: &[Updater], wall: WallTime) -> Duration {
    updaters.iter().filter_map(ticks).map(|ticks| ticks.until_next(wall)).min().unwrap_or_default()
}

/// How long until an updater has made its tick in the present interval, which began at the last full multiple.
///
/// A daemon counts the first tick of an updater from the next full multiple of its interval. An updater that is started
/// between a multiple and its offset therefore misses that tick, as seen on 4.4, 4.5 and the development line. The
/// updater that it replaces has to make the tick.
pub(super) fn until_current_tick_done(updater: &Updater, wall: WallTime) -> Duration {
    let Some(interval) = interval_of(updater) else { return Duration::ZERO };
    let offset = match updater.mode {
        // The updater uses the offsets of its sets, and a daemon accepts these up to half of the interval.
        UpdaterMode::Auto => fraction(interval, 2),
        _ => updater.offset.as_ref().and_then(Interval::duration).unwrap_or_default(),
    };
    if offset.is_zero() || offset >= interval {
        return Duration::ZERO;
    }
    let ticked = offset + AFTER_A_TICK.min(fraction(interval - offset, 2));
    ticked.saturating_sub(wall.phase(interval))
}

/// Returns the interval of an updater, or `None` if it is not positive or only the daemon knows it.
pub(super) fn interval_of(updater: &Updater) -> Option<Duration> {
    updater.interval.duration().filter(|interval| !interval.is_zero())
}

/// The ticks of an updater by the wall clock; `None` if only the daemon knows them.
pub(super) fn ticks(updater: &Updater) -> Option<Ticks> {
    Ticks::of(Some(&updater.interval), updater.offset.as_ref())
}

/// How long to wait if a moment is too near a tick; `None` if it is far enough.
fn until_clear_of(ticks: Ticks, wall: WallTime) -> Option<Duration> {
    let margin = TICK_MARGIN.min(fraction(ticks.interval(), 4));
    if ticks.since_last(wall) < margin {
        Some(margin - ticks.since_last(wall))
    } else if ticks.until_next(wall) < margin {
        Some(ticks.until_next(wall) + margin)
    } else {
        None
    }
}

/// The time until a moment that is far from all ticks. If there is none soon, only the fastest updater counts.
pub(super) fn until_deletion_is_safe(wall: WallTime, ticks: &BTreeSet<Ticks>) -> Duration {
    let mut wait = Duration::ZERO;
    for _ in 0..MOST_STEPS_TO_CALM {
        match ticks.iter().filter_map(|ticks| until_clear_of(*ticks, wall + wait)).max() {
            Some(longer) => wait += longer,
            None => return wait,
        }
    }
    let fastest = ticks.iter().min_by_key(|ticks| ticks.interval());
    fastest.and_then(|fastest| until_clear_of(*fastest, wall)).unwrap_or_default()
}

/// The time until the middle between the last tick and the next one, or until an earlier moment that is good enough.
pub(super) fn until_best_handover(wall: WallTime, ticks: &BTreeSet<Ticks>) -> Duration {
    let calm = until_deletion_is_safe(wall, ticks);
    let Some(since_last) = ticks.iter().map(|ticks| ticks.since_last(wall + calm)).min() else { return calm };
    let until_next = ticks.iter().map(|ticks| ticks.until_next(wall + calm)).min().unwrap_or_default();
    let between = since_last + until_next;
    let best = fraction(between, 2).min(between.saturating_sub(TO_LOOK_UP)).min(FAR_ENOUGH);
    calm + best.saturating_sub(since_last)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::notation::time::micros;
    use proptest::prelude::*;

    fn calm_in_us(wall_us: u64, ticks: &BTreeSet<Ticks>) -> u64 {
        micros(until_deletion_is_safe(WallTime::from_micros(wall_us), ticks))
    }

    fn best_in_us(wall_us: u64, ticks: &BTreeSet<Ticks>) -> u64 {
        micros(until_best_handover(WallTime::from_micros(wall_us), ticks))
    }

    fn until_ticked_us(updater: &Updater, wall_us: u64) -> u64 {
        micros(until_current_tick_done(updater, WallTime::from_micros(wall_us)))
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
    fn a_stop_waits_for_the_slow_updater_above_too() {
        let fast = Ticks { interval_us: 1_000_000, offset_us: 100_000 };
        let slow = Ticks { interval_us: 5_000_000, offset_us: 600_000 };
        assert_eq!(calm_in_us(500_000, &[fast].into()), 0);
        let wait_us = calm_in_us(500_000, &[fast, slow].into());
        assert!(distance_us(fast, 500_000 + wait_us) >= 250_000, "{wait_us}");
        assert!(distance_us(slow, 500_000 + wait_us) >= 250_000, "{wait_us}");
    }

    #[test]
    fn a_hand_over_waits_for_the_middle_between_two_ticks_if_the_sets_can_be_looked_up_in_time() {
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
    fn an_updater_may_go_when_it_has_made_the_tick_that_its_successor_misses() {
        let updater = |mode, offset_us| Updater {
            name: "updtr_0".into(),
            mode,
            interval: Interval::from_us(1_000_000),
            offset: Some(Interval::from_us(offset_us)),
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
        fn stops_fall_far_from_ticks(wall_us in 0u64..10_000_000_000, ticks in any_ticks()) {
            let wait_us = calm_in_us(wall_us, &[ticks].into());
            prop_assert!(wait_us < ticks.interval_us);
            let distance_us = distance_us(ticks, wall_us + wait_us);
            prop_assert!(distance_us >= 250_000.min(ticks.interval_us / 4), "{}", distance_us);
        }

        #[test]
        fn with_many_updaters_the_fastest_is_never_hit(
            wall_us in 0u64..10_000_000_000,
            ticks in proptest::collection::btree_set(any_ticks(), 1..6),
        ) {
            let wait_us = calm_in_us(wall_us, &ticks);
            let fastest = *ticks.iter().min_by_key(|ticks| ticks.interval_us).unwrap();
            prop_assert!(distance_us(fastest, wall_us + wait_us) >= 250_000.min(fastest.interval_us / 4));
        }
    }
}
