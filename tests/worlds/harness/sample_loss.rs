//! Checks that every sample of a live node reaches the top level, except for a few when an aggregator fails.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

use maestro::config::model::AggregatorGroup;
use maestro::config::model::Plugin;
use maestro::ldmsd::Numbering;
use maestro::ldmsd::Verb;
use maestro::util::Name;

use super::history::{FaultCategory, FaultPeriod, Sent};
use super::world::{MS_US, SECOND_US, World};

/// How many consecutive samples one aggregator failure may cost at an interval of 1 s.
const MAX_LOST_SAMPLES: u64 = 3;
/// The longest gap after a top-level aggregator fails. No downstream aggregator can reveal that failure, so the worst
/// case is the sum of the wait for the next probe, the probe deadline, a connection and the first update.
const LONGEST_LOSS_AT_THE_TOP_US: u64 = 6 * SECOND_US;
/// The longest gap after an aggregator below the top level fails, at intervals other than 1 s.
const LONGEST_LOSS_US: u64 = 4 * SECOND_US;
/// A downstream aggregator cannot update a set for this long after the set has moved.
pub(crate) const HANDOVER_GAP_US: u64 = 1_500 * MS_US;
/// A fault can still explain lost samples for this long after it has ended.
const AFTERMATH_US: u64 = 30 * SECOND_US;
/// The longest transit time of a sample, in addition to the updater intervals.
const TRANSIT_US: u64 = 500 * MS_US;

/// Consecutive samples of one set that did not reach the top level.
#[derive(Debug)]
struct Gap {
    /// The timestamps of the last sample before the gap and the first sample after it.
    between_us: (u64, u64),
    samples: u64,
}

impl World {
    /// Returns the part of a plugin's default set name that follows the daemon's name.
    fn set_suffix<'p>(&self, plugin: &'p Plugin) -> &'p str {
        if self.numbering() == Numbering::V44 { &plugin.plugin } else { &plugin.instance }
    }

    /// Returns the aggregator groups that the samples of `sampler` pass through, level by level.
    fn levels_above(&self, sampler: &Name) -> Vec<Vec<&AggregatorGroup>> {
        let mut levels = Vec::new();
        let mut below = BTreeSet::from([sampler.clone()]);
        loop {
            let collects =
                |group: &&AggregatorGroup| group.producers.values().any(|producer| below.contains(&producer.daemon));
            let level: Vec<&AggregatorGroup> = self.topology.groups.values().filter(collects).collect();
            if level.is_empty() || levels.len() > self.topology.groups.len() {
                return levels;
            }
            below = level.iter().flat_map(|group| group.aggregators.iter().cloned()).collect();
            levels.push(level);
        }
    }

    /// Returns the gaps at the top level since `since_us` that are longer than the injected faults allow.
    pub(crate) fn samples_lost_on_the_way(&self, since_us: u64) -> Vec<String> {
        self.missing(since_us, |sampler, levels, hole, step_us| self.excused(sampler, levels, hole, step_us))
    }

    /// Returns all gaps at the top level since `since_us`, regardless of their cause.
    pub(crate) fn samples_missing(&self, since_us: u64) -> Vec<String> {
        self.missing(since_us, |_, _, _, _| Some(0))
    }

    /// Returns the number of samples that have not reached the top level since `since_us`, and the number of gaps in
    /// all metric sets.
    pub(crate) fn count_missing(&self, since_us: u64) -> (u64, u64) {
        let count = Cell::new((0, 0));
        self.missing(since_us, |_, _, hole, _| {
            let (samples, sets) = count.get();
            count.set((samples + hole.samples, sets + 1));
            None
        });
        count.get()
    }

    fn missing(
        &self,
        since_us: u64,
        excused: impl Fn(&Name, &[Vec<&AggregatorGroup>], &Gap, u64) -> Option<u64>,
    ) -> Vec<String> {
        let mut lost = Vec::new();
        let begin_us = self.now_us() - (self.seconds() * SECOND_US as f64) as u64;
        let since_us = since_us.max(self.history.configured_us).max(begin_us);
        let samplers = self.cluster.samplers.values().flat_map(|group| group.daemons.iter().map(move |d| (d, group)));
        for (sampler, group) in samplers {
            let levels = self.levels_above(sampler);
            let Some(top) = levels.last() else { continue };
            let hosts: BTreeSet<&str> = top.iter().flat_map(|group| &group.aggregators).map(|a| self.host(a)).collect();
            let updaters = levels.iter().flatten().flat_map(|group| &group.updaters);
            let slowest_us = updaters.filter_map(|updater| updater.interval.us()).max().unwrap_or_default();
            for plugin in &group.plugins {
                let plugin = &self.cluster.plugins[plugin];
                let Some(sampled_us) = plugin.interval.as_ref().and_then(|interval| interval.us()) else { continue };
                let step_us = u64::try_from(sampled_us.max(slowest_us)).unwrap();
                let instance = format!("{sampler}/{}", self.set_suffix(plugin));
                let arrived = self.arrived(&hosts, &instance, since_us);
                let on_the_way_us = levels.len() as u64 * step_us + TRANSIT_US;
                for hole in holes(&arrived, step_us, since_us, self.now_us() - on_the_way_us) {
                    let most = excused(sampler, &levels, &hole, step_us);
                    if most.is_some_and(|most| hole.samples > most) {
                        let after_s = (hole.between_us.0 - begin_us) / SECOND_US;
                        lost.push(format!("{instance}: {} samples are lost after {after_s} s", hole.samples));
                    }
                }
            }
        }
        lost
    }

    fn arrived(&self, hosts: &BTreeSet<&str>, instance: &str, since_us: u64) -> BTreeSet<u64> {
        let of_host = |host: &&str| self.history.series.get(&((*host).to_owned(), instance.to_owned()));
        hosts.iter().filter_map(of_host).flatten().copied().filter(|time_us| *time_us >= since_us).collect()
    }

    /// Returns how many samples may be lost in this gap. Returns `None`, for no limit, if failover cannot compensate
    /// for the faults at that time.
    fn excused(&self, sampler: &Name, levels: &[Vec<&AggregatorGroup>], hole: &Gap, step_us: u64) -> Option<u64> {
        let (from_us, to_us) = hole.between_us;
        let lasts = |trouble: &&FaultPeriod, after_us: u64| {
            trouble.since_us <= to_us && trouble.until_us.is_none_or(|until_us| until_us + after_us >= from_us)
        };
        let mut failing: BTreeMap<&Name, bool> = BTreeMap::new();
        let mut is_out_of_reach = false;
        for trouble in self.history.fault_periods.iter().filter(|trouble| lasts(trouble, AFTERMATH_US)) {
            match (trouble.category, &trouble.daemon) {
                (FaultCategory::Fails, Some(daemon)) => {
                    *failing.entry(daemon).or_default() |= (from_us..=to_us).contains(&trouble.since_us);
                }
                (FaultCategory::OutOfReach, _) => is_out_of_reach = true,
                _ => return None,
            }
        }
        let has_no_survivor = |group: &&AggregatorGroup| group.aggregators.iter().all(|one| failing.contains_key(one));
        let is_seen_late = !failing.is_empty() && (is_out_of_reach || !self.slow.is_empty());
        if is_seen_late || failing.contains_key(sampler) || levels.iter().flatten().any(has_no_survivor) {
            return None;
        }
        let carries = |daemon: &Name| levels.iter().flatten().any(|group| group.aggregators.contains(daemon));
        let highest = || levels.last().into_iter().flatten().flat_map(|group| &group.aggregators);
        let most_of = |daemon: &Name| match step_us {
            _ if highest().any(|one| one == daemon) => LONGEST_LOSS_AT_THE_TOP_US.div_ceil(step_us),
            SECOND_US => MAX_LOST_SAMPLES,
            _ => LONGEST_LOSS_US.div_ceil(step_us),
        };
        let failures = failing.iter().filter(|(daemon, begins)| **begins && carries(daemon));
        // maestro cannot speed up the updates of moved sets on a level that it cannot reach.
        let moved = if is_out_of_reach { MAX_LOST_SAMPLES } else { 0 };
        let is_stop = |sent: &Sent| sent.command.verb == Verb::PrdcrStop && sent.at_us <= to_us;
        let has_handover = step_us < SECOND_US && self.history.commands_since(from_us).any(is_stop);
        let handed_over = if has_handover { HANDOVER_GAP_US / step_us } else { 0 };
        Some(failures.map(|(daemon, _)| most_of(daemon)).sum::<u64>() + moved + handed_over + steps_behind(levels))
    }
}

/// Sample loss on individual levels, regardless of its cause.
impl World {
    /// Returns, for each metric set, how many samples reached none of `aggregators`. Counts only gaps between two
    /// samples that arrived since `since_us`.
    pub(crate) fn lost_on(&self, aggregators: &[Name], since_us: u64) -> BTreeMap<&str, u64> {
        let hosts: BTreeSet<&str> = aggregators.iter().map(|aggregator| self.host(aggregator)).collect();
        let groups = self.topology.groups.values().filter(|group| group.aggregators.contains(&aggregators[0]));
        let fetched_us = groups.flat_map(|group| &group.updaters).filter_map(|updater| updater.interval.us()).max();
        let mut arrived: BTreeMap<&str, BTreeSet<u64>> = BTreeMap::new();
        for ((host, set), times) in &self.history.series {
            if hosts.contains(&**host) {
                arrived.entry(set).or_default().extend(times.iter().filter(|time_us| **time_us >= since_us));
            }
        }
        let lost = arrived.into_iter().map(|(set, times)| {
            let plugin = set.split('/').nth(1).unwrap_or_default();
            let plugin = self.cluster.plugins.values().find(|candidate| self.set_suffix(candidate) == plugin);
            let sampled_us = plugin.and_then(|plugin| plugin.interval.as_ref()).and_then(|interval| interval.us());
            let step_us = u64::try_from(sampled_us.max(fetched_us).unwrap()).unwrap();
            let (first_us, last_us) = (times.first().copied(), times.last().copied());
            let holes = holes(&times, step_us, first_us.unwrap_or_default(), last_us.unwrap_or_default());
            (set, holes.iter().map(|hole| hole.samples).sum())
        });
        lost.collect()
    }

    /// Returns the samples that no first-level aggregator has collected since `since_us`.
    pub(crate) fn lost_samples(&self, since_us: u64) -> Vec<String> {
        let lost = self.topology.groups.values().flat_map(|group| {
            let is_below = |set: &str| group.producers.values().any(|producer| is_of(set, &producer.daemon));
            self.lost_on(&group.aggregators, since_us).into_iter().filter(move |(set, lost)| *lost > 0 && is_below(set))
        });
        lost.map(|(set, lost)| format!("{set}: {lost} samples are lost on the first level")).collect()
    }

    /// Returns the samples, over the whole run, that a preferred aggregator missed although neither it nor the sampler
    /// was ever disturbed.
    pub(crate) fn samples_lost_at_rest(&self) -> Vec<String> {
        let mut lost = Vec::new();
        let untouched = |daemon: &Name| !self.history.disturbed_us.contains_key(daemon);
        let groups = self.topology.groups.values().filter(|group| !self.is_balanced_by_sets(group));
        for group in groups.filter(|_| self.history.configured_us == 0) {
            for (producer, home) in self.homes(group) {
                let sampler = &group.producers[&producer].daemon;
                if untouched(&home) && untouched(sampler) {
                    let of_home = self.lost_on(std::slice::from_ref(&home), 0).into_iter();
                    let own = of_home.filter(|(set, lost)| *lost > 0 && is_of(set, sampler));
                    lost.extend(own.map(|(set, lost)| format!("{set}: {lost} samples are lost on {home} at rest")));
                }
            }
        }
        lost
    }
}

/// Returns whether the metric set belongs to `sampler`.
fn is_of(set: &str, sampler: &Name) -> bool {
    set.split('/').next() == Some(sampler)
}

/// Counts the levels whose updater offset is not greater than that of their upstream level. Such a level gets each
/// sample one interval late, and misses one sample when a set moves to another aggregator.
fn steps_behind(levels: &[Vec<&AggregatorGroup>]) -> u64 {
    let offset_us = |group: &&AggregatorGroup| {
        let offsets = group.updaters.iter().map(|updater| updater.offset.as_ref().and_then(|offset| offset.us()));
        offsets.flatten().max().unwrap_or_default()
    };
    let offsets: Vec<i64> = levels.iter().map(|level| level.iter().map(offset_us).max().unwrap_or_default()).collect();
    offsets.windows(2).filter(|pair| pair[1] <= pair[0]).count() as u64
}

/// Returns the gaps between `since_us` and `until_us`, given that one sample is due every `step_us`.
fn holes(arrived: &BTreeSet<u64>, step_us: u64, since_us: u64, until_us: u64) -> Vec<Gap> {
    let times: Vec<u64> = [since_us].into_iter().chain(arrived.iter().copied()).chain([until_us]).collect();
    let hole = |pair: &[u64]| {
        let steps = pair[1].saturating_sub(pair[0]).div_ceil(step_us);
        (steps > 1).then(|| Gap { between_us: (pair[0], pair[1]), samples: steps - 1 })
    };
    times.windows(2).filter_map(hole).collect()
}
