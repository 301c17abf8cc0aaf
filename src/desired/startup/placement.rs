//! Distributes the producers over the aggregators for generated files, as if all aggregators were up.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::desired::advertising::advertisers;
use crate::desired::{AdvertiserWanted, Assignment, IndexedCluster};
use crate::placement::{Aggregator, blocks_by_capacity};
use crate::util::Name;

/// Which aggregator collects which daemon in a cluster that runs without maestro.
#[derive(Debug)]
pub(super) struct StaticPlacement {
    /// The producers of each aggregator.
    pub(super) assignments: BTreeMap<Name, Arc<Assignment>>,
    /// The connections by which each daemon advertises itself, by name.
    pub(super) advertisers: BTreeMap<Name, BTreeMap<Name, AdvertiserWanted>>,
}

impl StaticPlacement {
    pub(super) fn of(site: &IndexedCluster) -> StaticPlacement {
        let cluster = &site.cluster;
        let mut held: BTreeMap<&Name, BTreeMap<Name, usize>> = BTreeMap::new();
        let mut assignments = BTreeMap::new();
        for (name, group) in &cluster.groups {
            let mut started: BTreeMap<Name, BTreeSet<Name>> =
                group.aggregators.iter().map(|aggregator| (aggregator.clone(), BTreeSet::new())).collect();
            let producers: Vec<Name> = group.collected_producers().cloned().collect();
            // If all aggregators are drained, they collect anyway, because no other can.
            let has_others = group.aggregators.iter().any(|aggregator| !cluster.is_drained(aggregator));
            let is_usable = |aggregator: &Name| !has_others || !cluster.is_drained(aggregator);
            let aggregator = |name: &Name| Aggregator::of(cluster.workload_of(name).weight.percent(), is_usable(name));
            for (producer, home) in blocks_by_capacity(&producers, &group.aggregators, aggregator) {
                started.entry(home).or_default().insert(producer);
            }
            let usable = started.iter().filter(|(aggregator, _)| is_usable(aggregator));
            let counts = usable.map(|(aggregator, own)| (aggregator.clone(), own.len()));
            held.insert(name, counts.collect());
            for (aggregator, mut started) in started {
                started.extend(group.bridges().map(|bridge| bridge.name.clone()));
                let assignment = Assignment { started, ..Assignment::default() };
                assignments.insert(aggregator, Arc::new(assignment));
            }
        }
        StaticPlacement { assignments, advertisers: advertisers(cluster, &site.relations, &held) }
    }
}
