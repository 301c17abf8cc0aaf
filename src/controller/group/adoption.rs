//! Bases the first plan of a group on what its aggregators already collect, so that a restart of maestro moves nothing.

use std::collections::BTreeMap;

use super::standbys;
use super::state::{GroupState, is_split};
use crate::config::model::ProducerKind;
use crate::controller::group::plan::PlanContext;
use crate::placement::{Aggregator, blocks_by_capacity};
use crate::util::Name;

/// An aggregator on which a producer is started.
struct Location<'a> {
    aggregator: &'a Name,
    /// The producer only stands by there.
    is_idle: bool,
}

/// Sets the owners and standbys from the producers that are running.
///
/// The homes (preferred aggregators) come from the checkpoint. Without a checkpoint they are inferred from the
/// blocks of the configured producers. A group that is balanced by metric sets or accepts advertisements may have no
/// such blocks, so there the balancer assumes that each producer's home is where it runs.
pub(super) fn adopt(state: &mut GroupState, context: PlanContext<'_>) {
    let has_standbys = standbys::are_enabled(context);
    let mut views = context.up().flat_map(|(_, daemon)| daemon.producers.values());
    state.was_collecting = views.any(|view| view.state().is_ready());
    for (producer, locations) in started_producers(context) {
        let Some((producer, configured)) = context.group.producers.get_key_value(producer) else { continue };
        if configured.kind == ProducerKind::Bridge || is_split(context.group, producer) {
            continue;
        }
        // Prefer an aggregator that collects the producer, and among those its home.
        let home = state.homes.get(producer);
        let best = locations.iter().min_by_key(|location| (location.is_idle, home != Some(location.aggregator)));
        let Some(owner) = best.map(|location| location.aggregator) else { continue };
        state.adopt(producer, owner);
        if has_standbys
            && let Some(standby) = locations.iter().find(|location| location.is_idle && location.aggregator != owner)
        {
            state.standbys.insert(producer.clone(), standby.aggregator.clone());
        }
    }
    leave_rest_to_unreadable(state, context);
    if state.homes.is_empty() && !state.owners().is_empty() && !context.is_weighed && context.group.listeners.is_empty()
    {
        state.homes = infer_homes(state.owners(), context);
    }
}

/// Assumes that the unreadable aggregators collect the producers that run nowhere else. If none runs anywhere else, the
/// group may be new, and a duplicate is better than a loss.
fn leave_rest_to_unreadable(state: &mut GroupState, context: PlanContext<'_>) {
    let unreadable: Vec<Name> = context.unreadable().cloned().collect();
    if unreadable.is_empty() || state.owners().is_empty() {
        return;
    }
    let rest = context.group.collected_producers().filter(|producer| !state.owners().contains_key(*producer));
    let capacity = |name: &Name| Aggregator::of(context.site.cluster.workload_of(name).weight.percent(), true);
    for (producer, block) in blocks_by_capacity(&rest.cloned().collect::<Vec<_>>(), &unreadable, capacity) {
        let owner = state.homes.get(&producer).filter(|home| unreadable.contains(home)).cloned().unwrap_or(block);
        state.adopt(&producer, &owner);
    }
}

/// Leaves each new advertised producer where it is already running. An aggregator that was down at the first plan may
/// have started it.
pub(super) fn adopt_advertised(state: &mut GroupState, context: PlanContext<'_>) {
    for producer in context.group.advertised().map(|producer| &producer.name) {
        if !state.owners().contains_key(producer)
            && let Some((owner, _)) =
                context.up().find(|(aggregator, _)| context.views.running(aggregator, producer).is_some())
        {
            state.adopt(producer, owner);
        }
    }
}

/// Returns where each producer is started.
fn started_producers(context: PlanContext<'_>) -> BTreeMap<&Name, Vec<Location<'_>>> {
    let mut started: BTreeMap<&Name, Vec<Location<'_>>> = BTreeMap::new();
    for (aggregator, daemon) in context.up() {
        for (producer, view) in daemon.producers.iter().filter(|(_, view)| view.is_started) {
            started.entry(producer).or_default().push(Location { aggregator, is_idle: view.is_idle });
        }
    }
    started
}

/// Infers each producer's home (preferred aggregator) from the current owners, by comparing them with an even
/// distribution in blocks.
///
/// If the aggregator of a producer's block collects its fair number of producers, the producer's home is where it runs.
/// Otherwise that aggregator must have been down, and it is the producer's home.
fn infer_homes(owners: &BTreeMap<Name, Name>, context: PlanContext<'_>) -> BTreeMap<Name, Name> {
    let aggregators = &context.group.aggregators;
    let producers: Vec<Name> = context.group.collected_producers().cloned().collect();
    let weight = |aggregator: &Name| context.site.cluster.workload_of(aggregator).weight.percent();
    let total_weight: u64 = aggregators.iter().map(|aggregator| u64::from(weight(aggregator))).sum();
    let mut loads: BTreeMap<&Name, u64> = BTreeMap::new();
    for owner in owners.values() {
        *loads.entry(owner).or_default() += 1;
    }
    let fair_load = |aggregator: &Name| producers.len() as u64 * u64::from(weight(aggregator)) / total_weight.max(1);
    let has_fair_load = |aggregator: &Name| loads.get(aggregator).is_some_and(|load| *load >= fair_load(aggregator));

    let mut homes = blocks_by_capacity(&producers, aggregators, |aggregator| Aggregator::of(weight(aggregator), true));
    for (producer, home) in &mut homes {
        if let Some(owner) = owners.get(producer)
            && has_fair_load(home)
        {
            *home = owner.clone();
        }
    }
    homes
}
