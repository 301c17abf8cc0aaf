//! Finds the samples that were lost or doubled. They are counted in the stored rows, or in the fetches of the top level
//! if no policy stores their metric set.

use std::collections::{BTreeMap, BTreeSet};

use maestro::ldmsd::{Attribute, Verb};
use maestro::util::Name;

use super::bystanders::is_broken;
use super::episodes::aftermath_us;
use super::excuses::{RouteFaults, overlap};
use super::history::Sent;
use super::judgement::Rule;
use super::routes::{Route, updaters_for};
use super::world::World;

/// Consecutive samples of one set that did not reach the top level.
#[derive(Debug)]
pub(crate) struct Gap {
    /// The timestamps of the last sample before the gap and the first sample after it.
    pub(crate) between_us: (u64, u64),
    pub(super) samples: u64,
}

impl Gap {
    /// Returns when each missing sample was due.
    pub(super) fn due_us(&self, route: &Route) -> Vec<u64> {
        (1..=self.samples).map(|step| self.between_us.0 + step * route.step_us).collect()
    }
}

impl World {
    /// Checks that each gap and each duplicate has a cause, and that no gap outlasts its causes for long.
    pub(super) fn check_gaps_and_duplicates(&mut self) {
        let mut failures = Vec::new();
        for route in &self.history.routes {
            let (faults, causes) = (RouteFaults::of(self, route), self.all_causes(route));
            let ceiling_us = aftermath_us(route);
            let is_at_rest = |due_us: u64| {
                !causes
                    .iter()
                    .any(|cause| overlap(&cause.during_us, &(due_us - ceiling_us..due_us + route.transit_us())))
            };
            let is_disturbed =
                |due_us: &u64| causes.iter().any(|cause| cause.is_on_route && cause.during_us.contains(due_us));
            for gap in self.gaps_of(route, 0) {
                let due_us = gap.due_us(route);
                if due_us.iter().filter(|due_us| !is_disturbed(due_us)).count() as u64 * route.step_us > ceiling_us {
                    failures.push((gap.between_us.1, Rule::LostBeyondCeiling, describe(route, &gap)));
                } else if is_at_rest(due_us[0]) || !faults.explains(&gap) {
                    failures.push((gap.between_us.1, Rule::LostWithoutCause, describe(route, &gap)));
                }
            }
            // An aggregator that could not store gets its producers back long after the fault.
            let is_moving = |due_us: u64| faults.stops().any(|(at_us, _)| at_us.abs_diff(due_us) < ceiling_us);
            if let Some(due_us) =
                self.doubled(route).into_iter().find(|due_us| is_at_rest(*due_us) && !is_moving(*due_us))
            {
                let text = format!("{}: {} s is doubled", route.set, World::seconds_at(due_us));
                failures.push((due_us, Rule::DoubledWithoutCause, text));
            }
        }
        for (at_us, rule, text) in failures {
            self.fail_at(at_us, rule, text);
        }
    }

    /// Returns all gaps at the top level since `since_us`, regardless of their cause.
    pub(crate) fn samples_missing(&self, since_us: u64) -> Vec<String> {
        self.gaps(since_us).map(|(route, gap)| describe(route, &gap)).collect()
    }

    /// Returns all samples since `since_us` that have more rows than they should, regardless of the cause.
    pub(crate) fn samples_doubled(&self, since_us: u64) -> Vec<String> {
        let of_route = |route: &Route| -> Vec<String> {
            let doubled = self.doubled(route).into_iter().filter(|time_us| *time_us >= since_us);
            doubled.map(|time_us| format!("{}: {} s is doubled", route.set, World::seconds_at(time_us))).collect()
        };
        self.history.routes.iter().flat_map(of_route).collect()
    }

    /// Returns the number of samples that have not reached the top level since `since_us`, and the number of gaps in
    /// all metric sets.
    pub(crate) fn count_missing(&self, since_us: u64) -> (u64, u64) {
        self.gaps(since_us).fold((0, 0), |(samples, gaps), (_, gap)| (samples + gap.samples, gaps + 1))
    }

    pub(crate) fn gaps(&self, since_us: u64) -> impl Iterator<Item = (&Route, Gap)> {
        let routes = self.history.routes.iter();
        routes.flat_map(move |route| self.gaps_of(route, since_us).into_iter().map(move |gap| (route, gap)))
    }

    pub(super) fn gaps_of(&self, route: &Route, since_us: u64) -> Vec<Gap> {
        let (since_us, end_us) = (since_us.max(route.since_us), route.until_us.unwrap_or(self.now_us()));
        let arrived = self.arrivals(route).filter(|time_us| (since_us..=end_us).contains(time_us)).collect();
        holes(&arrived, route.step_us, route.step_us - route.sampled_us, since_us, end_us - route.transit_us())
    }

    /// Returns the timestamp of each row of a set.
    pub(crate) fn arrivals(&self, route: &Route) -> impl Iterator<Item = u64> {
        self.destinations(route).into_iter().flat_map(|(times, _)| times)
    }

    /// Returns the timestamp of each sample of a set that has more rows than it should.
    pub(super) fn doubled(&self, route: &Route) -> Vec<u64> {
        let during_us = route.since_us..route.until_us.unwrap_or(u64::MAX);
        let mut doubled = BTreeSet::new();
        for (mut times, copies) in self.destinations(route) {
            times.retain(|time_us| during_us.contains(time_us));
            times.sort_unstable();
            doubled.extend(times.chunk_by(u64::eq).filter(|equal| equal.len() > copies).map(|equal| equal[0]));
        }
        doubled.into_iter().collect()
    }

    /// Returns the timestamps of a set in each storage policy, or else in each group of the top level. Each list comes
    /// with the number of times that it should contain a sample.
    fn destinations(&self, route: &Route) -> Vec<(Vec<u64>, usize)> {
        if route.storing_groups > 0 {
            let policies = self.history.rows.get(&route.set).into_iter().flat_map(BTreeMap::values);
            return policies.map(|times| (times.clone(), route.storing_groups)).collect();
        }
        let series =
            |aggregator: &Name| self.history.series.get(&(route.hosts.get(aggregator)?.clone(), route.set.clone()));
        let groups = route.levels.last().into_iter().flatten();
        groups.map(|group| (group.iter().filter_map(series).flatten().copied().collect(), 1)).collect()
    }
}

fn describe(route: &Route, gap: &Gap) -> String {
    format!("{}: {} samples are lost after {:.0} s", route.set, gap.samples, World::seconds_at(gap.between_us.0))
}

/// Sample loss on individual levels, regardless of its cause.
impl World {
    /// Returns, for each metric set, how many samples reached none of `aggregators`. Counts only gaps between two
    /// samples that arrived since `since_us`.
    pub(crate) fn lost_on(&self, aggregators: &[Name], since_us: u64) -> BTreeMap<&str, u64> {
        let hosts: BTreeSet<&str> = aggregators.iter().map(|aggregator| self.host(aggregator)).collect();
        let groups = self.topology.groups.values().filter(|group| group.aggregators.contains(&aggregators[0]));

        let mut arrived: BTreeMap<&str, BTreeSet<u64>> = BTreeMap::new();
        for ((host, set), times) in &self.history.series {
            if hosts.contains(&**host) && !is_broken(set) {
                let since_us = since_us.max(self.rescheduled_us(set));
                arrived.entry(set).or_default().extend(times.iter().filter(|time_us| **time_us >= since_us));
            }
        }
        let lost = arrived.into_iter().map(|(set, times)| {
            let plugin = set.split('/').nth(1).unwrap_or_default();
            let plugin = self
                .cluster
                .plugins
                .values()
                .find(|candidate| self.set_suffix(candidate) == plugin && !is_broken(&candidate.instance));
            let sampled_us = plugin.and_then(|plugin| plugin.interval.as_ref()).and_then(|interval| interval.us());
            let updaters = groups.clone().flat_map(|group| updaters_for(group, set));
            let fetched_us = updaters.filter_map(|updater| updater.interval.us()).max();
            let step_us = u64::try_from(sampled_us.max(fetched_us).unwrap()).unwrap();
            let (first_us, last_us) = (times.first().copied(), times.last().copied());
            let holes = holes(&times, step_us, 0, first_us.unwrap_or_default(), last_us.unwrap_or_default());
            (set, holes.iter().map(|hole| hole.samples).sum())
        });
        lost.collect()
    }

    /// Returns when the plugin of a set last got another interval. A sampler that was out of reach gets an edit late, and
    /// has never taken the samples that the new interval would have added.
    fn rescheduled_us(&self, set: &str) -> u64 {
        let starts_plugin = |sent: &&Sent| {
            sent.command.verb == Verb::Start
                && is_of(set, &sent.daemon)
                && sent.command.get(Attribute::Name) == set.split('/').nth(1)
        };
        let newest_first: Vec<&Sent> = self.history.commands_since(0).filter(starts_plugin).collect();
        let differs =
            |pair: &&[&Sent]| pair[0].command.get(Attribute::Interval) != pair[1].command.get(Attribute::Interval);
        newest_first.windows(2).find(differs).map_or(0, |pair| pair[0].at_us)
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

/// Returns the gaps between `since_us` and `until_us`, given that one sample is due every `step_us`. If a set is
/// sampled more often than it is fetched, a sample that is up to `slack_us` newer stands for the one that was due.
fn holes(arrived: &BTreeSet<u64>, step_us: u64, slack_us: u64, since_us: u64, until_us: u64) -> Vec<Gap> {
    let times: Vec<u64> = [since_us].into_iter().chain(arrived.iter().copied()).chain([until_us]).collect();
    let hole = |pair: &[u64]| {
        let steps = pair[1].saturating_sub(pair[0] + slack_us).div_ceil(step_us);
        (steps > 1).then(|| Gap { between_us: (pair[0], pair[1]), samples: steps - 1 })
    };
    times.windows(2).filter_map(hole).collect()
}
