//! Changes the owners of producers.
//!
//! If the previous owner is down, the change is a *failover*, and takes effect immediately
//! ([`crate::ldmsd::operations::losing`]). Otherwise it is a *handover*, which loses no sample
//! ([`crate::ldmsd::operations::moving`]):
//!
//! 1. The new owner starts the producer.
//! 2. The producer's sets become ready there, and the downstream aggregators are connected to the new owner. A temporary
//!    updater looks the sets up, or a regular tick if that would store a sample twice.
//! 3. The previous owner stops the producer once the new one will fetch the next sample, far from the ticks of the
//!    updaters. On the development branch, a storing daemon crashes if a set is deleted while it is being fetched.
//! 4. The downstream aggregators fetch the sets with a temporary updater, in time for the next sample.
//!
//! This module starts handovers. [`super::handover_progress`] completes them.

use std::collections::BTreeMap;
use std::time::Duration;

use super::balancer::load_of;
use super::state::{GroupState, Handover, HandoverKey, Moves, is_split};
use super::{reach, standbys};
use crate::controller::daemons::collectors;
use crate::controller::drains::DrainCause;
use crate::controller::plan::{MovePhase, PlanContext, PlanOutcome};
use crate::controller::update_schedule::{MAX_FAST_INTERVAL, slowest_interval};
use crate::controller::view::ProducerView;
use crate::report::catalog::events::balancing::{HandoverCause, HandoverStarted};
use crate::report::{ClusterEvent, Moving};
use crate::util::{MonoTime, Name, Now};

/// How long a producer that has been started may take to have ready sets.
const READY_TIMEOUT: Duration = Duration::from_secs(5);
/// How often the group is planned while a handover waits for a paused downstream aggregator.
pub(super) const PAUSE_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Starts a handover for each misplaced producer: one that runs on an aggregator other than its owner, because a hung
/// aggregator has recovered or the producer was started manually. A producer that is collecting there is stopped only
/// when its owner is ready.
pub(super) fn find_misplaced(state: &mut GroupState, context: PlanContext<'_>) {
    let has_standbys = standbys::are_enabled(context);
    for (aggregator, daemon) in context.up() {
        for (producer, view) in daemon.producers.iter().filter(|(_, view)| view.is_started) {
            let is_standby = has_standbys && view.is_idle && state.standbys.get(producer) == Some(aggregator);
            let belongs_elsewhere = match state.owners.get(producer) {
                Some(owner) => owner != aggregator,
                None => is_split(context.group, producer),
            };
            if belongs_elsewhere && !is_standby {
                let key = HandoverKey::new(producer, aggregator);
                state.handovers.entry(key).or_insert_with(|| Handover::unplanned(context.now));
            }
        }
    }
}

/// Cancels each handover whose new owner is down while the previous owner still collects the producer.
pub(super) fn revert_if_owner_failed(state: &mut GroupState, context: PlanContext<'_>) {
    let should_revert = |key: &&HandoverKey| {
        state.owners.get(&key.producer).is_some_and(|owner| !context.views.is_up(owner))
            && context.views.running(&key.from, &key.producer).is_some_and(|view| !view.is_idle)
    };
    let reverted: Vec<HandoverKey> = state.handovers.keys().filter(should_revert).cloned().collect();
    for key in reverted {
        state.handovers.remove(&key);
        state.owners.insert(key.producer, key.from);
    }
}

/// The moves of one plan.
pub(super) struct OwnerChanges {
    /// The producers that an aggregator which is down owned, or had yet to hand over.
    pub(super) failovers: Vec<Moving>,
    pub(super) handovers: Vec<Moving>,
    /// The handovers that wait for their turn. Those of a pinned producer or from a paused aggregator are not included.
    pub(super) queued: Vec<Moving>,
}

/// Gives producers to their `new_owners`. A handover may be postponed to a later plan, but a failover never is.
pub(super) fn change_owners(
    state: &mut GroupState,
    new_owners: BTreeMap<Name, Name>,
    context: PlanContext<'_>,
    outcome: &mut PlanOutcome,
) -> OwnerChanges {
    let mut queued = Moves::default();
    let mut failovers = Moves::default();
    let mut handovers = Moves::default();
    let mut first_starts = Moves::default();
    for (producer, to) in new_owners {
        match state.owners.get(&producer).cloned() {
            None => {
                state.newly_placed.insert(producer.clone(), context.now.mono + READY_TIMEOUT);
                first_starts.add(&to, &to, &producer);
            }
            Some(from) if from == to => continue,
            Some(from) if !context.views.is_up(&from) => {
                redirect_handovers(state, &producer, &to, context.now);
                failovers.add(&from, &to, &producer);
            }
            Some(from) => {
                if let Some(until) = avoided_until(state, context, &producer, &from, &to) {
                    outcome.requeue_by(until);
                    continue;
                }
                if postpone_if_needed(state, context, &producer, &from, outcome) {
                    let is_pinned = state.pinned.get(&producer).is_some_and(|until| context.now.mono < *until);
                    if !is_pinned && !context.drains.is_paused(&from) {
                        queued.add(&from, &to, &producer);
                    }
                    continue;
                }
                redirect_handovers(state, &producer, &to, context.now);
                if context.views.running(&from, &producer).is_some() {
                    let handover = Handover { is_planned: true, ..Handover::unplanned(context.now) };
                    state.handovers.insert(HandoverKey::new(&producer, &from), handover);
                    handovers.add(&from, &to, &producer);
                } else {
                    first_starts.add(&to, &to, &producer);
                }
            }
        }
        state.owners.insert(producer, to);
    }
    fail_over_interrupted_handovers(state, context, &mut failovers);

    // The regular updaters would need two ticks for the sets of a starting group. Later, each aggregator boosts new
    // sets in batches.
    if slowest_interval(&context.group.updaters) > MAX_FAST_INTERVAL && !state.has_delivered {
        outcome.moved.extend(first_starts.into_grouped().map(|moving| (MovePhase::Starting, moving)));
    }
    let handovers: Vec<Moving> = handovers.into_grouped().collect();
    for moving in &handovers {
        outcome.events.push(started_event(state, context, moving));
        if needs_boost(context) && !context.exact_timing().hands_over_at_ticks(context.group) {
            outcome.moved.push((MovePhase::Starting, moving.clone()));
        }
    }
    OwnerChanges { failovers: failovers.into_grouped().collect(), handovers, queued: queued.into_grouped().collect() }
}

/// Returns whether a new owner first fetches the sets with a temporary fast updater. That is necessary if the group's
/// updaters are slow. It also shortens the period in which both owners receive the streams and messages of a producer.
pub(super) fn needs_boost(context: PlanContext<'_>) -> bool {
    // On the development branch, a storing aggregator can crash if it stops another producer during a boost.
    let is_fragile = |(name, _)| context.views.observed(name).is_some_and(|observed| observed.is_development_branch);
    let is_safe = || context.group.stores.is_empty() || !context.up().any(is_fragile);
    slowest_interval(&context.group.updaters) > MAX_FAST_INTERVAL
        || (!context.group.subscriptions.is_empty() && is_safe())
}

/// Returns until when a move is not worth trying, because `to` has recently failed to collect a producer. A drain, and
/// a return to the producer's preferred aggregator, are always tried.
fn avoided_until(
    state: &GroupState,
    context: PlanContext<'_>,
    producer: &Name,
    from: &Name,
    to: &Name,
) -> Option<MonoTime> {
    let until = *state.avoided.get(to)?;
    (state.homes.get(producer) != Some(to) && !context.drains.is_drained(from)).then_some(until)
}

/// Returns whether a producer must stay on `from` for now. If the wait has a known end, requests a plan for that time.
fn postpone_if_needed(
    state: &mut GroupState,
    context: PlanContext<'_>,
    producer: &Name,
    from: &Name,
    outcome: &mut PlanOutcome,
) -> bool {
    if context.drains.is_paused(from) {
        return true;
    }
    if context.views.running(from, producer).is_some() && awaits_paused_downstream(state, context, from, outcome) {
        return true;
    }
    if must_finish_handover(state, context, producer, from) {
        return true;
    }
    if let Some(until) = held_until(state, context, producer, from).or(context.handovers_blocked_until) {
        outcome.requeue_by(until);
        return true;
    }
    if context.views.running(from, producer).is_some_and(|view| view.state().has_sets()) {
        // Downstream, both owners' copies would be looked up at the same tick ([`crate::ldmsd::operations::moving`]).
        let awaits_first_fetch = context.first_fetch_start(from, producer).is_some();
        let timing = context.exact_timing();
        let delay = if timing.hands_over_at_ticks(context.group) {
            timing.until_start(context.now.wall)
        } else {
            Duration::ZERO
        };
        if awaits_first_fetch || !delay.is_zero() {
            outcome.requeue_by((!awaits_first_fetch).then_some(context.now.mono + delay));
            state.awaits_tick = true;
            return true;
        }
    }
    // More handovers start when some of the current ones have finished.
    state.handovers.len() >= context.settings.max_handovers
}

/// Returns whether a producer's handover to `owner` must finish before the producer moves again. A downstream
/// aggregator with LDMS 4.4 still fetches from the previous owner, and stops updating a set if `owner` withdraws a set
/// of the same name ([`crate::ldmsd::operations::moving`]).
fn must_finish_handover(state: &GroupState, context: PlanContext<'_>, producer: &Name, owner: &Name) -> bool {
    let is_v44 = |(downstream, _)| context.views.up(downstream).is_some_and(|view| view.is_v44);
    let is_pending =
        |from: &Name| state.handovers.get(&HandoverKey::new(producer, from)).is_some_and(|each| each.is_planned);
    collectors(context.site, owner).any(is_v44)
        && context.views.running(owner, producer).is_some_and(|view| view.ready > 0)
        && context.group.aggregators.iter().any(is_pending)
}

/// Returns whether handovers from an aggregator must wait because an aggregator downstream is paused, and records that.
pub(super) fn awaits_paused_downstream(
    state: &mut GroupState,
    context: PlanContext<'_>,
    from: &Name,
    outcome: &mut PlanOutcome,
) -> bool {
    let paused = context.paused_downstream(from);
    if paused.is_empty() {
        return false;
    }
    state.awaited_pauses.extend(paused.iter().cloned());
    outcome.requeue_by(context.now.mono + PAUSE_POLL_INTERVAL);
    true
}

/// Returns until when a producer stays on `from`, because it is pinned after a failed handover or has only just been
/// started or connected there. Moving a producer that has just been taken over would lose as many samples again.
/// The sets of a daemon that is new or has just come back must first be looked up downstream, on one owner only.
fn held_until(state: &GroupState, context: PlanContext<'_>, producer: &Name, from: &Name) -> Option<MonoTime> {
    let pinned_until = state.pinned.get(producer).copied();
    let unready = context.views.running(from, producer).filter(|view| view.ready == 0);
    let connected_at = |view: &ProducerView| view.connection_since.filter(|_| view.is_connected).unwrap_or_default();
    let ready_deadline = unready.map(|view| view.unready_since.max(connected_at(view)) + READY_TIMEOUT);
    let returned_at =
        context.source(producer).filter(|daemon| daemon.source.down.is_none()).and_then(|daemon| daemon.since);
    let new_until = state.newly_placed.get(producer).copied().filter(|_| reach::can_connect(context, from, producer));
    let lookup_deadline = returned_at.map(|returned_at| returned_at + READY_TIMEOUT).max(new_until);
    pinned_until.max(ready_deadline).max(lookup_deadline).filter(|until| context.now.mono < *until)
}

/// Adapts a producer's handovers to its new owner: a handover from that aggregator is cancelled, and the rest start
/// over.
fn redirect_handovers(state: &mut GroupState, producer: &Name, new_owner: &Name, now: Now) {
    state.handovers.remove(&HandoverKey::new(producer, new_owner));
    let first_key = HandoverKey { producer: producer.clone(), from: Name::from("") };
    for (_, handover) in state.handovers.range_mut(first_key..).take_while(|(key, _)| key.producer == *producer) {
        *handover = Handover::unplanned(now);
    }
}

/// Ends the handovers from aggregators that are down. Those whose new owner was not ready yet become failovers.
fn fail_over_interrupted_handovers(state: &mut GroupState, context: PlanContext<'_>, failovers: &mut Moves) {
    for from in context.group.aggregators.iter().filter(|aggregator| !context.views.is_up(aggregator)) {
        for (producer, to) in state.pending_handovers(context.group, from) {
            failovers.add(from, to, producer);
        }
    }
    state.handovers.retain(|key, _| context.views.is_up(&key.from));
}

fn started_event(state: &GroupState, context: PlanContext<'_>, moving: &Moving) -> ClusterEvent {
    HandoverStarted {
        group: context.name.clone(),
        moving: moving.clone(),
        cause: cause_of(state, context, moving),
        load: load_of(context, &moving.producers),
    }
    .into()
}

pub(super) fn cause_of(state: &GroupState, context: PlanContext<'_>, moving: &Moving) -> HandoverCause {
    if context.drains.of(&moving.from).is_some_and(|drain| drain.cause != DrainCause::Removal) {
        HandoverCause::Drain
    } else if state.returned.contains(&moving.to) {
        HandoverCause::Return
    } else {
        HandoverCause::Balance
    }
}
