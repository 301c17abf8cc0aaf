//! The invariants of groups that are balanced by metric sets.

use std::collections::BTreeMap;

use maestro::config::model::{AggregatorGroup, Producer, UpdaterMode};
use maestro::controller::Rebalance;
use maestro::placement::Weight;
use maestro::util::Name;

use super::bystanders::is_broken;
use super::world::{SECOND_US, World};

/// The maximum load of an aggregator, in percent of the optimum. The margin is wide because small clusters can only be
/// divided coarsely.
const MAX_LOAD_PERCENT: f64 = 134.0;

/// The weight of a set, and the aggregators on which the set is ready.
pub(crate) struct FoundSet {
    pub(crate) weight: Weight,
    pub(crate) ready_on: Vec<Name>,
}

impl World {
    /// Returns whether a group is balanced by sets. Groups that collect from aggregators are always balanced by
    /// producers.
    pub(crate) fn is_balanced_by_sets(&self, group: &AggregatorGroup) -> bool {
        let aggregates = |daemon: &Name| self.cluster.groups.values().any(|group| group.aggregators.contains(daemon));
        self.settings.rebalance == Rebalance::Sets && !group.producers.values().any(|p| aggregates(&p.daemon))
    }

    /// Every set of the samplers of a group, by its name.
    pub(crate) fn sampler_sets(&mut self, group: &AggregatorGroup) -> BTreeMap<String, FoundSet> {
        let mut found = BTreeMap::new();
        for producer in group.producers.values() {
            let Some(daemon) = self.network.daemon(self.host(&producer.daemon)) else { continue };
            for set in self.weighed_sets(&producer.daemon, daemon) {
                let interval_us = set.hint.as_ref().and_then(|hint| hint.split(':').next()?.parse().ok());
                let weight = Weight::of(set.data_size_bytes.into(), interval_us.unwrap_or(SECOND_US));
                found.insert(set.instance, FoundSet { weight, ready_on: Vec::new() });
            }
        }
        let up: Vec<&Name> = group.aggregators.iter().filter(|aggregator| self.is_up(aggregator)).collect();
        for aggregator in up {
            for shown in self.producers_on(aggregator).into_values() {
                for set in shown.ready_sets() {
                    if let Some(found) = found.get_mut(set) {
                        found.ready_on.push(aggregator.clone());
                    }
                }
            }
        }
        found
    }

    /// Asserts that each metric set of a group is ready on exactly one aggregator. Returns the number of sets on each
    /// aggregator that has any.
    #[track_caller]
    pub(crate) fn assert_collected_once(&mut self, group: &str) -> BTreeMap<Name, usize> {
        let group = self.topology.groups[&Name::from(group)].clone();
        let mut counts = BTreeMap::new();
        for (set, found) in self.sampler_sets(&group) {
            let [aggregator] = &found.ready_on[..] else { panic!("{set} is ready on {:?}", found.ready_on) };
            *counts.entry(aggregator.clone()).or_default() += 1;
        }
        assert!(!counts.is_empty(), "there are no metric sets");
        counts
    }

    /// Asserts that each metric set is collected once, and that the aggregators have these numbers of sets. If sets are
    /// weighed, only the number of working aggregators is compared.
    #[track_caller]
    pub(crate) fn assert_spread(&mut self, group: &str, expected: &[usize]) {
        let counts: Vec<usize> = self.assert_collected_once(group).into_values().collect();
        if self.settings.rebalance == Rebalance::Sets {
            assert_eq!(counts.len(), expected.len(), "{counts:?}");
        } else {
            assert_eq!(counts, expected);
        }
    }

    /// Checks that each set is collected by exactly one aggregator, and that no load exceeds [`MAX_LOAD_PERCENT`].
    pub(crate) fn check_sets(&mut self, group: &AggregatorGroup, faults: &mut Vec<String>) {
        let sets = self.sampler_sets(group);
        let mut loads: BTreeMap<&Name, Weight> = BTreeMap::new();
        for (set, found) in &sets {
            match found.ready_on.as_slice() {
                [one] => {
                    let load = loads.entry(one).or_default();
                    *load = [*load, found.weight].into_iter().sum();
                }
                other => faults.push(format!("{set} is ready on {other:?}")),
            }
        }
        // The manual gives a node that is off the weight of an average one.
        let working = group.producers.keys().filter(|producer| !is_broken(producer)).count().max(1);
        let total: Weight = sets.values().map(|set| set.weight).sum();
        let mean = total.scaled(group.producers.len(), working * group.aggregators.len());
        // The manual promises splits only for configured producers, under updaters with one schedule that are not `auto`.
        let has_splits = group.updaters.iter().all(|each| {
            let first = &group.updaters[0];
            each.mode != UpdaterMode::Auto && each.interval == first.interval && each.offset == first.offset
        });
        let has_odd_reconnect = |interval_us: i64| {
            let mut all_us = group.producers.values().filter_map(|each| each.reconnect.us());
            all_us.any(|us| 2 * us > interval_us && us % interval_us != 0)
        };
        let has_splits =
            has_splits && !group.updaters.get(1).and_then(|each| each.interval.us()).is_some_and(has_odd_reconnect);
        let unsplit =
            group.producers.values().filter(|each| each.is_advertised() || (!has_splits && each.share.is_none()));
        let whole = |producer: &Producer| {
            let own = sets.iter().filter(|(set, _)| set.split('/').next() == Some(&producer.daemon));
            own.map(|(_, set)| set.weight).sum::<Weight>()
        };
        let count = group.aggregators.len();
        let of_sets = least_heaviest_load(sets.values().map(|set| set.weight).collect(), count);
        let bound = least_heaviest_load(unsplit.map(whole).collect(), count).max(of_sets).max(mean);
        let heaviest = loads.values().max().copied().unwrap_or_default();
        if heaviest.bytes_per_s() * 100.0 > bound.bytes_per_s() * MAX_LOAD_PERCENT {
            faults.push(format!("the heaviest of {loads:?} could carry {bound:?}"));
        }
    }
}

/// Returns a load that some aggregator must reach: of the `n * aggregators + 1` heaviest units, one has `n + 1`.
fn least_heaviest_load(mut units: Vec<Weight>, aggregators: usize) -> Weight {
    units.sort_by(|one, other| other.cmp(one));
    let lightest_of = |last: usize| units[last - last / aggregators..=last].iter().copied().sum::<Weight>();
    (0..units.len()).step_by(aggregators).map(lightest_of).max().unwrap_or_default()
}
