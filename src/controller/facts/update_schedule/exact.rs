//! Times the moves in one group so that each sample is stored exactly once.
//!
//! A new copy of a metric set always stores its first fetch. That fetch must therefore find the first sample that the
//! old copy did not store ([`crate::ldmsd::operations::moving`]). The regular tick for that sample is the *missed tick*.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Intervals, MAX_FAST_INTERVAL, TICK_MARGIN, ticks_of};
use crate::config::model::{AggregatorGroup, Ticks, Updater, UpdaterMode};
use crate::desired::IndexedCluster;
use crate::ldmsd::timing::{CONNECT_TIME, FETCH_TIME, SETTLING_TIME};
use crate::util::{Name, WallTime};

/// The ticks on which the moves of one group rely. Only *exact* updaters have any: those that are in step with their
/// sources.
#[derive(Debug)]
pub(crate) struct ExactTiming {
    /// When each exact updater of the group fetches.
    fetches: BTreeMap<Name, Ticks>,
    /// For each exact updater, the ticks of the other levels from the first storing one on, whose first fetches depend on
    /// each other. It has no entry if this group is upstream of all stores, or if one of these ticks is not exact.
    stored_with: BTreeMap<Name, BTreeSet<Ticks>>,
    /// When the leading updaters fetch ([`Intervals`]); empty unless all of them are exact.
    leading: BTreeSet<Ticks>,
    /// The ticks of all downstream levels that follow `leading`; `None` unless they are exact, at the same intervals.
    downstream: Option<BTreeSet<Ticks>>,
    /// Whether a downstream updater follows update hints. A temporary updater passes its own interval on as the hint.
    has_auto_downstream: bool,
    /// When the leading updaters look sets up. For an `auto` updater, that is not when it fetches.
    lookups: BTreeSet<Ticks>,
    /// When the fastest sources of each updater, exact or not, replace the sample that they offer.
    replacements: BTreeMap<Name, Ticks>,
    /// The number of levels on the longest path through this group.
    pub(crate) levels: u32,
}

impl ExactTiming {
    /// The timing of a group without exact updaters.
    pub(crate) const NONE: ExactTiming = ExactTiming {
        fetches: BTreeMap::new(),
        stored_with: BTreeMap::new(),
        leading: BTreeSet::new(),
        downstream: None,
        has_auto_downstream: false,
        lookups: BTreeSet::new(),
        replacements: BTreeMap::new(),
        levels: 1,
    };

    /// `downstream` lists all groups that the sets of `name` reach. `in_step` is from `Cluster::schedules`.
    pub(super) fn of(
        site: &IndexedCluster,
        name: &Name,
        intervals: &Intervals,
        downstream: &BTreeSet<&Name>,
        in_step: &BTreeMap<Name, Ticks>,
        replacements: BTreeMap<Name, Ticks>,
    ) -> ExactTiming {
        let updaters = |group: &Name| site.cluster.groups.get(group).into_iter().flat_map(|group| &group.updaters);
        let exact = |updater: &Updater| in_step.get(&updater.name).copied();
        let stores = |group: &Name| site.cluster.groups.get(group).is_some_and(|group| !group.stores.is_empty());
        let follows_store =
            |group: &Name| stores(group) || site.relations.all_upstream_groups(group).into_iter().any(stores);

        // A level with an updater at the same interval is assumed to use its other updaters for other sets.
        let counterparts = |group: &Name, own: Ticks| -> Vec<Option<Ticks>> {
            let is_alike = |updater: &Updater| updater.interval.duration() == Some(own.interval());
            let has_alike = updaters(group).any(is_alike);
            updaters(group).filter(|updater| !has_alike || is_alike(updater)).map(exact).collect()
        };
        let others = site.relations.all_upstream_groups(name).into_iter().chain(downstream.iter().copied());
        let others: Vec<&Name> = others.filter(|other| follows_store(other)).collect();
        let fetches: BTreeMap<Name, Ticks> =
            updaters(name).filter_map(|updater| Some((updater.name.clone(), exact(updater)?))).collect();
        let stored_with = fetches.iter().filter(|_| follows_store(name)).filter_map(|(updater, own)| {
            Some((updater.clone(), others.iter().flat_map(|other| counterparts(other, *own)).collect::<Option<_>>()?))
        });
        let leading_updaters = || updaters(name).filter(|updater| intervals.is_leading(&updater.name));
        let leading: BTreeSet<Ticks> = leading_updaters().map(exact).collect::<Option<_>>().unwrap_or_default();
        let is_own_interval = |ticks: &Ticks| leading.iter().any(|own| own.interval_us == ticks.interval_us);
        let following = downstream.iter().flat_map(|group| leading.iter().flat_map(|own| counterparts(group, *own)));
        ExactTiming {
            stored_with: stored_with.collect(),
            fetches,
            downstream: if leading.is_empty() {
                None
            } else {
                following.map(|ticks| ticks.filter(is_own_interval)).collect()
            },
            leading,
            has_auto_downstream: downstream
                .iter()
                .flat_map(|group| updaters(group))
                .any(|updater| updater.mode == UpdaterMode::Auto),
            lookups: leading_updaters().filter_map(ticks_of).collect(),
            replacements,
            levels: downstream
                .iter()
                .map(|group| site.relations.level_of(group))
                .fold(site.relations.level_of(name), u32::max),
        }
    }

    /// Returns when an updater fetches; `None` if only the daemon knows that.
    pub(crate) fn fetch_ticks(&self, updater: &Updater) -> Option<Ticks> {
        self.fetches.get(&updater.name).copied().or_else(|| ticks_of(updater))
    }

    /// Returns when a sample that an updater has not fetched is lost; `None` if only the daemon knows that.
    pub(crate) fn replacement_ticks(&self, updater: &Updater) -> Option<Ticks> {
        self.replacements.get(&updater.name).copied().or_else(|| Ticks::of(Some(&updater.interval), None))
    }

    /// Returns the shortest time between two samples that reach the group; `None` if it is unknown.
    pub(crate) fn shortest_interval(&self) -> Option<Duration> {
        self.replacements.values().map(|ticks| ticks.interval()).min()
    }

    /// Returns the missed tick of an updater's sets, whose old copies have served all ticks up to `served_until`.
    /// Returns `None` if the new copies need not, or cannot, wait for it.
    pub(crate) fn missed_tick(&self, updater: &Updater, served_until: WallTime) -> Option<WallTime> {
        let all = self.stored_with.get(&updater.name)?.iter().chain([self.fetches.get(&updater.name)?]);
        all.map(|ticks| ticks.next_after(served_until)).min()
    }

    /// Returns whether every exact updater has had a tick between `time` and `now`.
    pub(crate) fn has_ticked_since(&self, time: WallTime, now: WallTime) -> bool {
        self.fetches.values().all(|ticks| ticks.next_after(time) <= now)
    }

    /// Returns the first tick of an exact updater after `time`.
    pub(crate) fn next_fetch(&self, updater: &Updater, time: WallTime) -> Option<WallTime> {
        Some(self.fetches.get(&updater.name)?.next_after(time))
    }

    /// Returns whether a new owner leaves the lookup of moving sets to a regular tick, because a temporary updater would
    /// store a sample twice or would save no time. Groups with subscriptions need a short overlap more, because the
    /// overlap doubles their messages.
    pub(crate) fn hands_over_at_ticks(&self, group: &AggregatorGroup) -> bool {
        let is_fast = self.leading.iter().all(|ticks| ticks.interval() <= MAX_FAST_INTERVAL);
        self.downstream.is_some()
            && (!self.stored_with.is_empty() || self.has_auto_downstream || is_fast)
            && group.subscriptions.is_empty()
    }

    /// Returns the wait until producers can be started so that a tick of each leading updater looks all of them up, and none
    /// fetches them before the slowest has done that.
    pub(crate) fn until_start(&self, now: WallTime) -> Duration {
        let Some(slowest) = self.lookups.iter().max_by_key(|ticks| ticks.interval()) else { return Duration::ZERO };
        let shortest = self.lookups.iter().map(|ticks| ticks.interval()).fold(slowest.interval(), Duration::min);
        let lookup_at = slowest.next_after(now + CONNECT_TIME + TICK_MARGIN);
        lookup_at - shortest + TICK_MARGIN - now
    }

    /// Returns the last tick that the previous owner must serve, if the sets have been ready on the new owner since
    /// `ready_at`. The regular updaters of the new owner fetch all later samples.
    pub(crate) fn last_tick_to_serve(&self, ready_at: WallTime) -> Option<WallTime> {
        let downstream = self.downstream.as_ref()?;
        let last_ticks = self.leading.iter().flat_map(|own| {
            let last_own = own.next_after(ready_at + SETTLING_TIME + FETCH_TIME) - own.interval();
            let following = downstream.iter().filter(|ticks| ticks.interval_us == own.interval_us);
            following.map(move |ticks| ticks.next_after(last_own)).chain([last_own])
        });
        last_ticks.max()
    }
}
