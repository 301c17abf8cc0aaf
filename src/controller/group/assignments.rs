//! Says what the plan of a group gives to each of its aggregators.

use std::collections::BTreeMap;
use std::time::Duration;

use super::state::GroupState;
use crate::controller::plan::{PlanContext, PlanOutcome};
use crate::controller::view::{CollectionState, Health, ProducerView};
use crate::desired::Assignment;
use crate::notation::Name;
use crate::notation::time::MonoTime;

/// In groups of up to so many aggregators, each aggregator has all producers, running or not, as in the Python program.
/// In larger groups, a producer is added only where it runs or stands by. Otherwise every aggregator would have
/// thousands of producers that it does not need.
const HAS_ALL_UP_TO: usize = 3;
/// How long the start of producers waits for their daemons to be configured. A subscription needs the services of these
/// daemons switched on before the connection is made.
const SERVICES_FIRST: Duration = Duration::from_secs(3);

pub(super) fn assignments(
    state: &GroupState,
    c: PlanContext<'_>,
    keeps_standbys: bool,
    placed_at: MonoTime,
    changes: &mut PlanOutcome,
) -> BTreeMap<Name, Assignment> {
    let has_shares = c.group.producers.values().any(|producer| producer.share.is_some());
    let stands_by_somewhere = || {
        let mut found = c.up().flat_map(|(_, view)| view.producers.values());
        found.any(|found| found.is_idle)
    };
    // Standbys that are no longer wanted have to go before the updaters may be for all producers again.
    let names_producers = keeps_standbys || has_shares || (!state.standbys.is_empty() && stands_by_somewhere());
    let new = || Assignment {
        advertised: state.advertised.keys().cloned().collect(),
        has_all: c.group.aggregators.len() <= HAS_ALL_UP_TO,
        names_producers,
        ..Assignment::default()
    };
    let mut all: BTreeMap<Name, Assignment> = c.group.aggregators.iter().map(|name| (name.clone(), new())).collect();
    let services_deadline = placed_at + SERVICES_FIRST;
    let waits_for_services = !c.group.subscriptions.is_empty() && c.now.mono < services_deadline;
    if waits_for_services {
        changes.requeue_by(services_deadline);
    }
    for (producer, owner) in &state.owners {
        let Some(assignment) = all.get_mut(owner) else { continue };
        if is_stopped_until_back(c, producer, owner) {
            assignment.stopped.insert(producer.clone());
        } else if is_beside_its_whole(state, c, producer, owner) {
            assignment.standbys.insert(producer.clone());
        } else if waits_for_services && !has_services(c, producer) {
            // The producer may already run because of an earlier maestro. In that case it goes on.
            assignment.kept.insert(producer.clone());
        } else {
            assignment.started.insert(producer.clone());
        }
    }
    for ((producer, from), handover) in &state.handovers {
        if let Some(assignment) = all.get_mut(from) {
            let list = if handover.is_stopping { &mut assignment.stopped } else { &mut assignment.kept };
            list.insert(producer.clone());
            assignment.awaited.insert(producer.clone());
        }
        for (successor, owner) in state.successors(c.group, producer) {
            if let Some(assignment) = all.get_mut(owner) {
                assignment.awaited.insert(successor.clone());
            }
        }
    }
    for (producer, standby) in state.standbys.iter().filter(|_| keeps_standbys) {
        // A producer that was collected on this aggregator is stopped there first.
        if !state.handovers.contains_key(&(producer.clone(), standby.clone()))
            && let Some(assignment) = all.get_mut(standby)
        {
            assignment.standbys.insert(producer.clone());
        }
    }
    let released = c.disconnections.keys().flat_map(|daemon| c.site.relations.collected_by(daemon));
    for (_, producer) in released.filter(|(group, _)| group == c.name) {
        for Assignment { started, kept, stopped, .. } in all.values_mut() {
            if started.remove(producer) | kept.remove(producer) {
                stopped.insert(producer.clone());
            }
        }
    }
    all
}

/// Whether a producer is an aggregator that does not answer and whose work others have taken over, and has to be stopped
/// until it answers. As long as its connection exists, `owner` keeps the copies of its sets and refuses those of the
/// others. A new connection to a silent host can be neither used nor ended.
fn is_stopped_until_back(c: PlanContext<'_>, producer: &Name, owner: &Name) -> bool {
    let is_replaced = !c.replaced.is_empty()
        && c.group.producers.get(producer).is_some_and(|producer| c.replaced.contains(&producer.daemon));
    let is_stuck = |found: &ProducerView| found.state() == CollectionState::Stuck { is_confirmed: true };
    is_replaced && c.views.running(owner, producer).is_none_or(is_stuck)
}

/// Whether a share has to wait because its whole producer still runs on the same aggregator: a daemon has each set only
/// once.
fn is_beside_its_whole(state: &GroupState, c: PlanContext<'_>, producer: &Name, owner: &Name) -> bool {
    !state.handovers.is_empty()
        && c.share(producer).is_some_and(|share| state.handovers.contains_key(&(share.of.clone(), owner.clone())))
}

/// Whether a producer may be started although the group has subscriptions. A subscription takes effect when the
/// connection is made, and only if the services are on by then ([`crate::ldmsd::operations::subscriptions`]). So the
/// producer's own daemon is configured first, unless it is down.
fn has_services(c: PlanContext<'_>, producer: &Name) -> bool {
    c.source(producer).is_none_or(|view| view.source.is_configured || view.health == Health::Down)
}
