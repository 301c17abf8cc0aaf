//! Turns the state of a group into one [`Assignment`] per aggregator: the producers to start, keep and stop.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use super::advertised::Roster;
use super::handover::begins_with_boost;
use super::handover_progress::has_missed_gaps;
use super::state::{GroupState, HandoverKey};
use super::{overdue_stops, retirement, standbys, surplus_sources};
use crate::controller::facts::contact::Contact;
use crate::controller::facts::view::{CollectionState, Flow, ProducerView};
use crate::controller::group::plan::{PlanContext, PlanOutcome};
use crate::desired::Assignment;
use crate::ldmsd::observation::ObservedProducer;
use crate::util::{MonoTime, Name};

/// In a group of up to this size, every producer is added to every aggregator, running or not, as in the Python
/// maestro. In a larger group, a producer is added only where it runs or stands by. Otherwise every aggregator would
/// have thousands of producers that it does not need.
const MAX_AGGREGATORS_WITH_ALL_PRODUCERS: usize = 3;
/// How long after the first placement a group with subscriptions waits for its sources to be configured.
const SERVICES_TIMEOUT: Duration = Duration::from_secs(3);

/// The assignment of each aggregator.
pub(super) type Assignments = BTreeMap<Name, Assignment>;

/// Returns the assignments of all aggregators of the group.
pub(super) fn build(
    state: &GroupState,
    roster: &Roster,
    previous: &BTreeMap<Name, Arc<Assignment>>,
    context: PlanContext<'_>,
    placed_at: MonoTime,
    outcome: &mut PlanOutcome,
) -> Assignments {
    let mut assignments = common_assignments(state, advertised_producers(previous, context), context);
    add_owned(&mut assignments, state, roster, context, placed_at, outcome);
    add_handovers(&mut assignments, state, context);
    if standbys::are_enabled(context) {
        add_standbys(&mut assignments, state);
    }
    stop_disconnected(&mut assignments, context);
    for (aggregator, retired) in retirement::retired_producers(state, roster, previous, context, placed_at, outcome) {
        assignments.entry(aggregator.clone()).or_default().retired = retired;
    }
    assignments
}

/// Returns the advertised producers of the group. An unchanged list is shared with the `previous` assignments, so that
/// comparing them costs nothing.
fn advertised_producers(previous: &BTreeMap<Name, Arc<Assignment>>, context: PlanContext<'_>) -> Arc<BTreeSet<Name>> {
    let names = || context.group.advertised().map(|producer| &producer.name);
    let unchanged = previous.values().next().filter(|assignment| assignment.advertised.iter().eq(names()));
    unchanged.map_or_else(|| Arc::new(names().cloned().collect()), |assignment| Arc::clone(&assignment.advertised))
}

/// Returns assignments that contain only what is the same for the whole group.
fn common_assignments(state: &GroupState, advertised: Arc<BTreeSet<Name>>, context: PlanContext<'_>) -> Assignments {
    // Standbys that are no longer wanted must be gone before the updaters may match all producers again.
    let has_leftover_standbys = || {
        // After a restart without `--standby`, they are known only as misplaced producers.
        (!state.standbys.is_empty() || state.handovers().values().any(|handover| !handover.is_planned()))
            && context.up().any(|(name, daemon)| {
                daemon
                    .producers
                    .iter()
                    .any(|(producer, view)| view.is_idle && state.owners().get(producer) != Some(name))
            })
    };
    let names_producers = always_names_producers(context) || has_leftover_standbys();
    let common = Assignment {
        started: context.group.bridges().map(|bridge| bridge.name.clone()).collect(),
        advertised,
        has_all: context.group.aggregators.len() <= MAX_AGGREGATORS_WITH_ALL_PRODUCERS,
        names_producers,
        ..Assignment::default()
    };
    context.group.aggregators.iter().map(|aggregator| (aggregator.clone(), common.clone())).collect()
}

/// Returns whether the updaters of a group list their producers by name, because it has standbys or shares.
pub(super) fn always_names_producers(context: PlanContext<'_>) -> bool {
    standbys::are_enabled(context) || context.site.has_shares(context.name)
}

/// Starts each producer on its owner, unless it has to wait.
fn add_owned(
    assignments: &mut Assignments,
    state: &GroupState,
    roster: &Roster,
    context: PlanContext<'_>,
    placed_at: MonoTime,
    outcome: &mut PlanOutcome,
) {
    let services_deadline = placed_at + SERVICES_TIMEOUT;
    let waits_for_services = !context.group.subscriptions.is_empty() && context.now.mono < services_deadline;
    if waits_for_services {
        outcome.requeue_by(services_deadline);
    }
    for (producer, owner) in state.owners() {
        let Some(assignment) = assignments.get_mut(owner) else { continue };
        if is_stopped_until_back(context, producer, owner) || would_reject_advertiser(roster, context, producer, owner)
        {
            assignment.stopped.insert(producer.clone());
        } else if is_blocked_by_whole_producer(state, context, producer, owner) {
            assignment.standbys.insert(producer.clone());
        } else if awaits_advertiser(context, producer, owner) {
            assignment.kept.insert(producer.clone());
        } else if waits_for_services && !are_services_ready(context, producer) {
            // If an earlier maestro instance has already started the producer, it keeps running.
            assignment.kept.insert(producer.clone());
        } else {
            assignment.started.insert(producer.clone());
        }
    }
}

/// Returns whether an owner keeps a dead connection to an advertiser that is down, and would therefore reject it at its
/// boot ([`crate::ldmsd::operations::advertising`]). The proof is that the other members have lost their connections
/// since the last sign of life on this one. A daemon that only hangs stays connected to them.
fn would_reject_advertiser(roster: &Roster, context: PlanContext<'_>, producer: &Name, owner: &Name) -> bool {
    let presence = roster.presences.by_producer().get(producer).filter(|presence| presence.connected_to.len() == 1);
    let Some(closed_at) = presence.and_then(|presence| presence.last_closed_at) else { return false };
    let is_dead = |view: &ProducerView| {
        let Flow { polled_at, age, .. } = view.flow;
        let has_later_sample = polled_at.zip(age).is_some_and(|(polled_at, age)| closed_at + age < polled_at);
        let delivers_nothing = matches!(
            view.state(),
            CollectionState::NoSets | CollectionState::NotReady | CollectionState::Stuck { is_confirmed: true }
        );
        delivers_nothing && view.connection_since < Some(closed_at) && !has_later_sample
    };
    context.views.running(owner, producer).is_some_and(is_dead)
        && context.source(producer).is_some_and(|daemon| daemon.source.down.is_some())
        && passive_producer(context, producer, owner).is_some()
}

/// Returns whether the start of an advertised producer waits, because its daemon is down. The start would give it a timer
/// that either makes ticks late, or blocks the owner with lookups ([`crate::ldmsd::operations::advertising`]).
fn awaits_advertiser(context: PlanContext<'_>, producer: &Name, owner: &Name) -> bool {
    !context.can_connect(owner, producer)
        && context.views.running(owner, producer).is_none()
        && context.source(producer).is_some_and(|daemon| daemon.source.down.is_some())
        // maestro shortens the timer only while the producer is connected, so the owner then knows the address too.
        && passive_producer(context, producer, owner).is_none_or(ObservedProducer::has_initial_timer)
}

/// Returns an advertised producer as its owner lists it, unless the owner makes the connection itself.
fn passive_producer<'a>(context: PlanContext<'a>, producer: &Name, owner: &Name) -> Option<&'a ObservedProducer> {
    context.views.observed(owner)?.producers.get(producer).filter(|found| found.awaits_advertisements())
}

/// Keeps or stops each moving producer on its previous owner, and has both owners queried about it.
fn add_handovers(assignments: &mut Assignments, state: &GroupState, context: PlanContext<'_>) {
    let hands_over_at_ticks = context.exact_timing().hands_over_at_ticks(context.group)
        || (context.intervals().has_trailing() && !begins_with_boost(context));
    for (key @ HandoverKey { producer, from }, handover) in state.handovers() {
        if let Some(assignment) = assignments.get_mut(from) {
            if handover.is_stopping() || is_stopped_until_back(context, producer, from) {
                assignment.stopped.insert(producer.clone());
            } else {
                assignment.kept.insert(producer.clone());
            }
            assignment.awaited.insert(producer.clone());
            assignment.has_overdue_stops |= handover.is_stopping()
                && (overdue_stops::is_overdue(state, context, key) || has_missed_gaps(context, handover));
        }
        for (successor, owner) in state.successors(context.group, producer) {
            if let Some(assignment) = assignments.get_mut(owner) {
                assignment.awaited.insert(successor.clone());
                if handover.is_planned() && hands_over_at_ticks {
                    assignment.awaiting_tick.insert(successor.clone());
                }
            }
        }
    }
}

fn add_standbys(assignments: &mut Assignments, state: &GroupState) {
    for (producer, standby) in &state.standbys {
        // An aggregator that has been collecting the producer must stop it first.
        if !state.handovers().contains_key(&HandoverKey::new(producer, standby))
            && let Some(assignment) = assignments.get_mut(standby)
        {
            assignment.standbys.insert(producer.clone());
        }
    }
}

/// Stops the producers for the daemons from which all aggregators must currently stay disconnected.
fn stop_disconnected(assignments: &mut Assignments, context: PlanContext<'_>) {
    let disconnected = context.disconnections.keys().flat_map(|daemon| context.site.relations.collected_by(daemon));
    for (_, producer) in disconnected.filter(|(group, _)| group == context.name) {
        for assignment in assignments.values_mut() {
            let was_started = assignment.started.remove(producer);
            let was_kept = assignment.kept.remove(producer);
            if was_started || was_kept {
                assignment.stopped.insert(producer.clone());
            }
        }
    }
}

/// Returns whether `producer` stands for a hung upstream aggregator that has been replaced, and must stay stopped until
/// that aggregator responds again and has stopped its leftover producers.
///
/// While the connection exists, `collector` keeps its stale copies of the metric sets and rejects the copies from the
/// aggregators that have taken over. That holds for the previous owner in a handover, too. A producer with ready sets
/// is stopped only when its fetch is confirmed to be stuck, or when it only doubles rows. A stopped producer stays
/// stopped, because a new connection to an unresponsive host can be neither used nor closed. That risk is taken only
/// if no other path is left.
pub(super) fn is_stopped_until_back(context: PlanContext<'_>, producer: &Name, collector: &Name) -> bool {
    if context.replaced.is_empty() {
        return false;
    }
    let Some(source) = context.daemon_of(producer).filter(|daemon| context.replaced.contains(*daemon)) else {
        return false;
    };
    if surplus_sources::may_be_only_path(context, producer) {
        return false;
    }
    context.views.running(collector, producer).is_none_or(|view| match view.state() {
        CollectionState::Stuck { is_confirmed } => is_confirmed,
        // A lookup that hangs also holds the name of its set. At maestro's start, nothing suggests a hang yet.
        CollectionState::NoSets | CollectionState::NotReady => {
            !matches!(context.views.contact(source), Contact::Unknown)
        }
        CollectionState::Fresh => surplus_sources::is_surplus(context, collector, producer),
        _ => false,
    })
}

/// Returns whether a share (one part of a split producer) must wait because the unsplit producer still runs on the same
/// aggregator. A daemon has each set only once.
fn is_blocked_by_whole_producer(state: &GroupState, context: PlanContext<'_>, producer: &Name, owner: &Name) -> bool {
    !state.handovers().is_empty()
        && context
            .share(producer)
            .is_some_and(|share| state.handovers().contains_key(&HandoverKey::new(&share.of, owner)))
}

/// Returns whether a group with subscriptions may start a producer. A subscription takes effect when the connection is
/// made, and only if the source's services are enabled by then ([`crate::ldmsd::operations::subscriptions`]). The
/// source is therefore configured first, unless it is down.
fn are_services_ready(context: PlanContext<'_>, producer: &Name) -> bool {
    context.source(producer).is_none_or(|view| view.source.is_configured || view.contact.is_down())
}
