//! Tracks the producers that advertise themselves to the aggregators of a group.
//!
//! Such a producer appears connected but not started (STANDBY) on each aggregator to which it advertises, under the
//! same name on all of them. To take it over, an aggregator only has to start it. When it is stopped, it reconnects and
//! waits ([`crate::ldmsd::operations::advertising`]).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::state::GroupState;
use crate::controller::plan::{PlanContext, PlanOutcome};
use crate::controller::view::{DaemonView, ProducerView};
use crate::placement::{Advertised, Candidate};
use crate::util::Name;

/// How long a new producer is given to appear on all aggregators. Advertisers connect at random moments within their
/// first second, so a producer that is placed earlier would only move again.
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(2);

/// Records the advertised producers that have appeared or disappeared. One that is already running is adopted.
pub(super) fn update(state: &mut GroupState, context: PlanContext<'_>, outcome: &mut PlanOutcome) {
    if context.group.listeners.is_empty() && state.advertised.is_empty() {
        return;
    }
    let visible = visible_producers(context);
    // A producer whose owner is down is not gone: it will appear on the other aggregators.
    let is_gone = |producer: &&Name| {
        !visible.contains_key(producer) && state.owners.get(*producer).is_none_or(|owner| context.views.is_up(owner))
    };
    let gone: Vec<Name> = state.advertised.keys().filter(is_gone).cloned().collect();
    for producer in gone {
        state.advertised.remove(&producer);
        state.owners.remove(&producer);
        state.handovers.retain(|key, _| key.producer != producer);
    }
    for (producer, started_on) in visible {
        state.advertised.entry(producer.clone()).or_insert(context.now.mono);
        if let Some(aggregator) = started_on {
            state.owners.entry(producer.clone()).or_insert_with(|| aggregator.clone());
        }
    }
    let unowned = state.advertised.iter().filter(|(producer, _)| !state.owners.contains_key(*producer));
    let deadlines = unowned.map(|(_, first_seen)| *first_seen + DISCOVERY_TIMEOUT);
    outcome.requeue_by(deadlines.filter(|deadline| *deadline > context.now.mono).min());
}

/// Returns the advertised producers that the aggregators report, each with the first aggregator that has started it.
fn visible_producers(context: PlanContext<'_>) -> BTreeMap<&Name, Option<&Name>> {
    let retired = context.checkpoint.retired(context.name);
    let mut visible: BTreeMap<&Name, Option<&Name>> = BTreeMap::new();
    for (aggregator, daemon) in context.up() {
        for (producer, view) in &daemon.producers {
            if !view.is_advertised || context.group.producers.contains_key(producer) {
                continue;
            }
            if view.is_connected || view.is_waiting || !retired.contains(producer) {
                let started_on = visible.entry(producer).or_default();
                if view.is_started && started_on.is_none() {
                    *started_on = Some(aggregator);
                }
            }
        }
    }
    visible
}

/// Returns the advertised producers that can be placed now. A new producer is placed when it has connected to all
/// aggregators that are up, or has had the time to do so.
pub(super) fn placeable(
    state: &GroupState,
    context: PlanContext<'_>,
    candidates: &[Candidate],
) -> BTreeMap<Name, Advertised> {
    let indexed = || (0_u16..).zip(candidates);
    let index_of = |name: &Name| indexed().find(|(_, candidate)| candidate.name == *name).map(|(index, _)| index);
    let up: Vec<(u16, &DaemonView)> =
        indexed().filter_map(|(index, candidate)| Some((index, context.views.up(&candidate.name)?))).collect();
    let mut placeable = BTreeMap::new();
    for (producer, first_seen) in &state.advertised {
        let listed: Vec<(u16, &ProducerView)> =
            up.iter().filter_map(|(index, view)| Some((*index, view.producers.get(producer)?))).collect();
        let is_still_connecting = listed.len() < up.len() && context.now.mono < *first_seen + DISCOVERY_TIMEOUT;
        let owner = state.owners.get(producer).and_then(index_of);
        if owner.is_some() || !is_still_connecting {
            let connected_to = possible_owners(&listed, owner, candidates);
            placeable.insert(producer.clone(), Advertised { owner, connected_to });
        }
    }
    placeable
}

/// Returns the aggregators that may collect a producer, out of those that list it.
///
/// An aggregator still lists a producer whose connection has ended, but cannot collect it until the sampler reconnects.
/// Such an aggregator counts only if it is the owner, or if no available aggregator has a connection.
fn possible_owners(listed: &[(u16, &ProducerView)], owner: Option<u16>, candidates: &[Candidate]) -> BTreeSet<u16> {
    let is_connected = |view: &ProducerView| view.is_connected || view.is_waiting;
    let is_available =
        |index: u16| candidates.get(usize::from(index)).is_some_and(|candidate| candidate.readiness().is_available());
    let has_connection = listed.iter().any(|(index, view)| is_connected(view) && is_available(*index));
    let possible = listed.iter().filter(|(index, view)| is_connected(view) || owner == Some(*index) || !has_connection);
    possible.map(|(index, _)| *index).collect()
}
