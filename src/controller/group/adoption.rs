//! Makes the first plan of a group take over what its aggregators do, so that a restart of maestro moves nothing.

use std::collections::BTreeMap;

use super::state::{GroupState, is_cut};
use crate::controller::plan::PlanContext;
use crate::notation::Name;
use crate::placement::{Aggregator, blocks_by};

/// Takes over which aggregator collects which producer, and where producers stand by.
///
/// The checkpoint says where a producer belongs. Without a checkpoint, it depends on the aggregator that has the
/// producer's block in an even distribution. If that aggregator collects its fair number of producers, the producer
/// belongs where it runs. Otherwise that aggregator was away, and the producer belongs to it. A group that is balanced
/// by metric sets has no blocks, and the balancer assumes that each producer belongs where it runs.
pub(super) fn adopt(state: &mut GroupState, c: PlanContext<'_>, keeps_standbys: bool) {
    let mut running: BTreeMap<&Name, Vec<(&Name, bool)>> = BTreeMap::new();
    for (aggregator, view) in c.up() {
        for (producer, found) in view.producers.iter().filter(|(_, found)| found.is_started) {
            running.entry(producer).or_default().push((aggregator, found.is_idle));
        }
    }
    for (producer, on) in &running {
        // A producer that has been cut has no owner: its shares have.
        let configured = c.group.producers.get_key_value(*producer).filter(|(name, _)| !is_cut(c.group, name));
        let Some((producer, _)) = configured else { continue };
        let home = state.homes.get(producer);
        // Of several aggregators, one that collects the producer is the best, and among equals the producer's home.
        let best = on.iter().min_by_key(|(aggregator, is_idle)| (*is_idle, home != Some(*aggregator)));
        if let Some((owner, _)) = best {
            state.owners.insert(producer.clone(), (*owner).clone());
        }
        let idle = on.iter().find(|(aggregator, is_idle)| *is_idle && state.owners.get(producer) != Some(*aggregator));
        if let Some((standby, _)) = idle.filter(|_| keeps_standbys) {
            state.standbys.insert(producer.clone(), (*standby).clone());
        }
    }
    if state.homes.is_empty() && !state.owners.is_empty() && !c.is_weighed {
        state.homes = homes_from_what_runs(&state.owners, c);
    }
}

fn homes_from_what_runs(owners: &BTreeMap<Name, Name>, c: PlanContext<'_>) -> BTreeMap<Name, Name> {
    let producers: Vec<Name> = c.group.producers.keys().cloned().collect();
    let weight = |aggregator: &Name| c.site.cluster.workload_of(aggregator).weight.percent();
    let together: u64 = c.group.aggregators.iter().map(|aggregator| u64::from(weight(aggregator))).sum();
    let mut loads: BTreeMap<&Name, u64> = BTreeMap::new();
    for owner in owners.values() {
        *loads.entry(owner).or_default() += 1;
    }
    let fair = |aggregator: &Name| producers.len() as u64 * u64::from(weight(aggregator)) / together.max(1);
    let has_its_share = |aggregator: &Name| loads.get(aggregator).is_some_and(|load| *load >= fair(aggregator));
    let usual = |name: &Name| Aggregator::of(weight(name), true);
    let blocks = blocks_by(&producers, &c.group.aggregators, usual).into_iter();
    let home = |(producer, block): (Name, Name)| match owners.get(&producer).filter(|_| has_its_share(&block)) {
        Some(owner) => (producer, owner.clone()),
        None => (producer, block),
    };
    blocks.map(home).collect()
}
