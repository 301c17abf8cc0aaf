//! Chooses the offset of an updater for which the file has none.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{LEVEL_DELAY_US, after_us, collision_delay_us, delayed, min_delay_us, min_lead_us};
use crate::config::model::{AggregatorGroup, Cluster, Relations, Ticks, Updater, UpdaterMode};
use crate::util::Name;
use crate::util::time::micros;

/// A level gets the interval divided by this number to finish its tick, because many metric sets take seconds.
const GAPS_PER_INTERVAL: u64 = 10;

/// The position of a group among the aggregator levels.
#[derive(Clone, Copy)]
pub(super) struct Level {
    /// The number of all levels.
    pub(super) count: u64,
    /// The number of levels from this one to the last.
    pub(super) remaining: u64,
}

impl Level {
    /// Returns the usual time between the ticks of two levels. All levels fit into half of the interval.
    fn gap_us(self, interval_us: u64) -> u64 {
        (interval_us / GAPS_PER_INTERVAL).max(LEVEL_DELAY_US).min(interval_us / 2 / self.count.max(1))
    }
}

/// Returns for each group when the written offsets downstream need its samples. `groups` is ordered by level.
pub(super) fn written_downstream<'r>(
    cluster: &Cluster,
    relations: &'r Relations,
    groups: &[(&'r Name, &AggregatorGroup)],
) -> BTreeMap<&'r Name, BTreeSet<Ticks>> {
    let mut written: BTreeMap<&Name, BTreeSet<Ticks>> = BTreeMap::new();
    for (name, group) in groups.iter().rev() {
        let mut needed = BTreeSet::new();
        for updater in &group.updaters {
            // The other modes follow the timing of their sources, and so pass a collision on.
            let passed_on = written.get(name).into_iter().flatten().copied();
            match (updater.mode, &updater.offset) {
                (UpdaterMode::Pull, None) => {}
                (UpdaterMode::Pull, Some(offset)) => needed.extend(Ticks::of(Some(&updater.interval), Some(offset))),
                (UpdaterMode::Auto, _) => {
                    needed.extend(passed_on.map(|ticks| earlier(ticks, micros(cluster.hint_delay(group)))));
                }
                (UpdaterMode::Push | UpdaterMode::OnChange, _) => needed.extend(passed_on),
            }
        }
        for source in relations.groups_below(name) {
            written.entry(source).or_default().extend(&needed);
        }
    }
    written
}

/// Returns when an `auto` updater fetches the sets without an update hint, such as those of jobs: with the last hinted
/// ones. The offsets of the levels downstream then suit both kinds.
pub(super) fn for_unhinted_sets(updater: &Updater, below: &BTreeSet<Ticks>, hint_delay: Duration) -> Option<Ticks> {
    let Ticks { interval_us, .. } = Ticks::of(Some(&updater.interval), None)?;
    let offsets_us = below.iter().map(|source| source.offset_us % interval_us);
    // An offset in the second half of the interval is a negative one.
    let latest_us = offsets_us.max_by_key(|offset_us| (*offset_us <= interval_us / 2, *offset_us)).unwrap_or(0);
    Some(delayed(Ticks { offset_us: latest_us, interval_us }, hint_delay))
}

/// Returns whether all levels from `updater` of `group` to a store can fetch half a gap later, and stay in their order.
///
/// maestro must choose every later offset, or the updater could overtake one that is written in this file, or in that of a
/// store elsewhere. The levels must also still fit into half of the interval. Otherwise one of them would move to the
/// start of the next, where the sources probably sample.
pub(super) fn may_be_later(
    cluster: &Cluster,
    relations: &Relations,
    group: &Name,
    updater: &Updater,
    level: Level,
) -> bool {
    let Some(Ticks { interval_us, .. }) = Ticks::of(Some(&updater.interval), None) else { return false };
    let downstream =
        || relations.with_downstream_groups([group]).into_iter().filter_map(|name| cluster.groups.get_key_value(name));
    let mut later_updaters = downstream().filter(|(name, _)| *name != group).flat_map(|(_, each)| &each.updaters);
    let can_follow = |later: &Updater| later.offset.is_none() && later.interval.us() >= updater.interval.us();
    let gap_us = level.gap_us(interval_us);
    let hint_delays_us = downstream().map(|(_, each)| micros(cluster.hint_delay(each)));
    let min_gap_us = hint_delays_us.fold(LEVEL_DELAY_US.min(gap_us), u64::max);
    gap_us / 2 + level.remaining * min_gap_us <= interval_us / 2
        && downstream().any(|(_, each)| !each.stores.is_empty())
        && later_updaters.all(can_follow)
}

/// Returns the schedules of an updater's sources: those that are `known`, or else those that are `assumed` for the level
/// below. Without either, the sources are taken to sample at the start of the updater's interval, or half a gap later
/// if the levels `may_be_later`. That avoids the default offsets of another maestro, which are whole gaps.
pub(super) fn likely_sources(
    updater: &Updater,
    known: &BTreeSet<Ticks>,
    assumed: BTreeSet<Ticks>,
    level: Level,
    may_be_later: impl FnOnce() -> bool,
) -> BTreeSet<Ticks> {
    if !known.is_empty() {
        known.clone()
    } else if !assumed.is_empty() {
        assumed
    } else {
        let later = |ticks: Ticks| Ticks { offset_us: level.gap_us(ticks.interval_us) / 2, ..ticks };
        let at_start = Ticks::of(Some(&updater.interval), None);
        if may_be_later() { at_start.map(later) } else { at_start }.into_iter().collect()
    }
}

fn earlier(ticks: Ticks, by_us: u64) -> Ticks {
    let Ticks { offset_us, interval_us } = ticks;
    Ticks { offset_us: (offset_us + interval_us - by_us % interval_us) % interval_us, interval_us }
}

/// Returns a schedule that collides neither with the sources `below` nor with the written offsets `above`, if one exists.
///
/// The offsets `above` matter only in a collision, because a new offset replaces a running updater.
pub(super) fn schedule(below: &BTreeSet<Ticks>, above: &BTreeSet<Ticks>, interval_us: u64, level: Level) -> Ticks {
    let at = |offset_us| Ticks { offset_us: offset_us % interval_us, interval_us };
    let usual = at(offset_after_sources(below, interval_us, level));
    let mut candidates = vec![usual];
    for &written in above.iter().filter(|written| collision_delay_us(**written, usual).is_some()) {
        let room_us = below.iter().map(|source| after_us(written, *source)).min();
        candidates.extend(room_us.map(|room_us| earlier(written, room_us / 2)));
        // The samples then reach the next level an interval later.
        candidates.push(at(written.offset_us + level.gap_us(interval_us)));
    }
    // Every free period begins at one of these offsets.
    candidates.extend(below.iter().map(|source| at(source.offset_us + min_delay_us(interval_us))));
    candidates.extend(above.iter().map(|written| at(written.offset_us + min_lead_us(interval_us))));
    let is_free = |ticks: &Ticks| {
        below.iter().all(|source| collision_delay_us(*ticks, *source).is_none())
            && above.iter().all(|written| collision_delay_us(*written, *ticks).is_none())
    };
    candidates.into_iter().find(is_free).unwrap_or(usual)
}

/// Returns an offset at which an updater fetches after all schedules in `below`.
///
/// ldmsd rejects an offset of more than half of the interval, so the remaining levels share what their sources leave of
/// that half. If that is too little, this level moves to the start of the next interval, and the others follow it. A
/// later level that moved alone would be a whole interval behind, and would lose a sample in each move.
fn offset_after_sources(below: &BTreeSet<Ticks>, interval_us: u64, level: Level) -> u64 {
    let max_us = interval_us / 2;
    let gap_us = level.gap_us(interval_us);
    let min_gap_us = LEVEL_DELAY_US.min(gap_us);
    let ticks = |offset_us| Ticks { offset_us, interval_us };
    let alike = below.iter().filter(|source| source.interval_us == interval_us && source.offset_us < max_us);
    let last_alike_us = alike.map(|source| source.offset_us).max();
    let after_sources = |levels: u64| {
        below.iter().rev().filter_map(move |source| {
            let source_us = source.offset_us % interval_us;
            let offset_us = source_us + gap_us.min(max_us.checked_sub(source_us)? / levels);
            // A slower source must not put this level ahead of its own sources, and so a whole interval behind.
            (source.interval_us <= interval_us || Some(offset_us) > last_alike_us).then_some(offset_us)
        })
    };
    let is_clear =
        |offset_us: &u64| below.iter().all(|source| collision_delay_us(ticks(*offset_us), *source).is_none());
    let next_interval = Some(0).filter(is_clear);
    let mut candidates = after_sources(level.remaining).chain(next_interval).chain(after_sources(1)).chain([0]);
    let is_free = |offset_us: &u64| below.iter().all(|source| after_us(ticks(*offset_us), *source) >= min_gap_us);
    let usual =
        candidates.find(|offset_us| is_free(offset_us) && is_clear(offset_us)).or(Some(min_gap_us).filter(is_clear));
    usual.or_else(|| offset_in_largest_gap(below, interval_us, gap_us)).unwrap_or(min_gap_us)
}

/// Returns an offset in the longest time without a tick of a source of this interval, at most `delay_us` after its start.
fn offset_in_largest_gap(below: &BTreeSet<Ticks>, interval_us: u64, delay_us: u64) -> Option<u64> {
    let offsets: Vec<u64> =
        below.iter().filter(|source| source.interval_us == interval_us).map(|source| source.offset_us).collect();
    let ends = offsets.iter().skip(1).copied().chain([offsets.first()? + interval_us]);
    let (length_us, start_us) =
        offsets.iter().zip(ends).map(|(start_us, end_us)| (end_us - start_us, start_us)).max()?;
    // A sample needs twice as much room before a fetch as the fetch needs before the next sample.
    Some((start_us + delay_us.min(length_us / 3 * 2 + 1)) % interval_us)
}
