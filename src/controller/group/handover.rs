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
//! 4. The downstream aggregators fetch the sets with a temporary updater, in time for the next sample. So does the new
//!    owner for the sets of slower updaters, if step 2 was left to the ticks of the fastest.
//!
//! This module starts handovers. [`super::handover_progress`] completes them.

use std::collections::BTreeMap;
use std::time::Duration;

use super::balancer::load_of;
use super::failed_moves::{Obstacle, Purpose};
use super::holds::Wait;
use super::standbys;
use super::state::{Cause, GroupState, Handover, HandoverKey, Moves, is_split};
use crate::controller::facts::drains::DrainCause;
use crate::controller::facts::update_schedule::MAX_FAST_INTERVAL;
use crate::controller::facts::view::ProducerView;
use crate::controller::group::plan::{MovePhase, PlanContext, PlanOutcome};
use crate::report::catalog::events::balancing::{HandoverCause, HandoverStarted};
use crate::report::status::Hold;
use crate::report::{ClusterEvent, Moving};
use crate::util::{MonoTime, Name};

/// How long a producer that has been started may take to have ready sets.
pub(super) const READY_TIMEOUT: Duration = Duration::from_secs(5);

/// Starts a handover for each misplaced producer: one that runs on an aggregator other than its owner, because a hung
/// aggregator has recovered or the producer was started manually. A producer that is collecting there is stopped only
/// when its owner is ready.
pub(super) fn find_misplaced(state: &mut GroupState, context: PlanContext<'_>) {
    let has_standbys = standbys::are_enabled(context);
    for (aggregator, daemon) in context.up() {
        for (producer, view) in daemon.producers.iter().filter(|(_, view)| view.is_started) {
            let is_standby = has_standbys && view.is_idle && state.standbys.get(producer) == Some(aggregator);
            let belongs_elsewhere = match state.owners().get(producer) {
                Some(owner) => owner != aggregator,
                None => is_split(context.group, producer),
            };
            if belongs_elsewhere && !is_standby {
                state.find_leftover(HandoverKey::new(producer, aggregator), context.now.mono);
            }
        }
    }
}

/// Cancels each handover whose new owner is down or would not store, while the previous owner still collects the
/// producer.
pub(super) fn revert_if_owner_failed(state: &mut GroupState, context: PlanContext<'_>) {
    let should_revert = |key: &&HandoverKey| {
        let stores_all = || !context.lacks_policies(&key.from) && !context.drains.cannot_store(&key.from);
        let stores_less = |owner: &Name| context.lacks_policies(owner) && stores_all();
        state.owners().get(&key.producer).is_some_and(|owner| !context.views.is_up(owner) || stores_less(owner))
            && context.views.running(&key.from, &key.producer).is_some_and(|view| !view.is_idle)
    };
    let reverted: Vec<HandoverKey> = state.handovers().keys().filter(should_revert).cloned().collect();
    for key in reverted {
        state.give_back(&key);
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
    is_scout: impl Fn(&Name) -> bool,
    context: PlanContext<'_>,
    outcome: &mut PlanOutcome,
) -> OwnerChanges {
    let mut queued = Moves::default();
    let mut failovers = Moves::default();
    let mut handovers = Moves::default();
    let mut first_starts = Moves::default();
    let now = context.now.mono;
    for (producer, to) in new_owners {
        let Some(from) = state.owners().get(&producer).cloned() else {
            state.newly_placed.insert(producer.clone(), now + READY_TIMEOUT);
            state.adopt(&producer, &to);
            first_starts.add(&to, &to, &producer);
            continue;
        };
        if from == to {
            continue;
        }
        let is_optional = state.homes.get(&producer) != Some(&to) && !context.drains.is_drained(&from);
        let obstacle = state.failed.obstacle(&producer, &to, Purpose::Handover { is_optional, now });
        let pinned_until = if let Some(Obstacle::Pinned { until }) = obstacle { Some(until) } else { None };
        if !context.views.is_up(&from) {
            state.reassign(&producer, &to, now);
            failovers.add(&from, &to, &producer);
        } else if let Some(Obstacle::Avoided { until }) = obstacle {
            state.holds.record(&from, Wait::until(Hold::Avoided, until), context, outcome);
        } else if let Some(wait) =
            wait_to_begin(state, context, &producer, (&from, &to), pinned_until, is_scout(&producer))
        {
            state.holds.record(&from, wait, context, outcome);
            if pinned_until.is_none() && !context.drains.is_paused(&from) {
                queued.add(&from, &to, &producer);
            }
        } else {
            state.reassign(&producer, &to, now);
            if context.views.running(&from, &producer).is_some() {
                let cause = Cause::Planned(cause_of(state, context, &from, &to));
                state.begin_handover(HandoverKey::new(&producer, &from), &to, cause, now);
                handovers.add(&from, &to, &producer);
            } else {
                first_starts.add(&to, &to, &producer);
            }
        }
    }
    fail_over_interrupted_handovers(state, context, &mut failovers);

    // The regular updaters would need two ticks for the sets of a starting group. Later, each aggregator boosts new
    // sets in batches.
    let may_be_slow = context.intervals().has_unknown_hints();
    if (context.intervals().all_arrived_after() > MAX_FAST_INTERVAL || may_be_slow) && !state.has_delivered {
        outcome.moved.extend(first_starts.into_grouped().map(|moving| (MovePhase::Starting, moving)));
    }
    let handovers: Vec<Moving> = handovers.into_grouped().collect();
    for moving in &handovers {
        outcome.events.extend(started_event(state, context, moving));
        if begins_with_boost(context) {
            outcome.moved.push((MovePhase::Starting, moving.clone()));
        }
    }
    OwnerChanges { failovers: failovers.into_grouped().collect(), handovers, queued: queued.into_grouped().collect() }
}

/// Returns whether a boost looks all sets of a handover up on the new owner, while the previous one still collects them.
pub(super) fn begins_with_boost(context: PlanContext<'_>) -> bool {
    needs_boost(context) && !context.exact_timing().hands_over_at_ticks(context.group)
}

/// Returns whether a new owner first fetches the sets with a boost. That is necessary if the group's
/// leading updaters are slow, or wait for a push. It also shortens the period in which both owners receive the streams
/// and messages of a producer.
pub(super) fn needs_boost(context: PlanContext<'_>) -> bool {
    let pushes = context.group.has_push_updater();
    context.intervals().leading_interval() > MAX_FAST_INTERVAL || pushes || !context.group.subscriptions.is_empty()
}

/// Returns why a producer must stay on `from` for now; `None` if its move may begin.
fn wait_to_begin(
    state: &GroupState,
    context: PlanContext<'_>,
    producer: &Name,
    (from, to): (&Name, &Name),
    pinned_until: Option<MonoTime>,
    is_scout: bool,
) -> Option<Wait> {
    let now = context.now;
    let view = context.views.running(from, producer);
    if context.drains.is_paused(from) {
        return Some(Wait::open_ended(Hold::Paused));
    }
    if view.is_some() && !context.paused_downstream(from).is_empty() {
        return Some(Wait::for_paused_downstream(now.mono));
    }
    if must_finish_handover(state, context, producer, from) {
        return Some(Wait::open_ended(Hold::EarlierHandover));
    }
    // A scout has only just been started, too, but is not expected to connect.
    if let Some(until) = held_until(state, context, producer, from).max(pinned_until).filter(|_| !is_scout) {
        return Some(Wait::until(if pinned_until.is_some() { Hold::Pinned } else { Hold::JustStarted }, until));
    }
    if let Some(until) = context.handovers_blocked_until {
        return Some(Wait::until(Hold::NeighborMoves, until));
    }
    if view.is_some_and(|view| view.state().has_sets()) {
        // A flapping aggregator would hold up a drain without limit.
        if let Some(until) = source_in_doubt_until(context, producer).filter(|_| !context.drains.is_drained(from)) {
            return Some(Wait::until(Hold::Disconnection, until));
        }
        // Downstream, both owners' copies would be looked up at the same tick ([`crate::ldmsd::operations::moving`]).
        // A boost on the new path would store a sample twice, and hold up the stop for as long as sets keep arriving.
        if context.first_fetch_start(from, producer).is_some() || context.would_fetch_early(from, producer, to) {
            return Some(Wait::open_ended(Hold::FirstFetch));
        }
        let timing = context.exact_timing();
        let delay =
            if timing.hands_over_at_ticks(context.group) { timing.until_start(now.wall) } else { Duration::ZERO };
        if !delay.is_zero() {
            return Some(Wait::until(Hold::Tick, now.mono + delay));
        }
    }
    // More handovers start when some of the current ones have finished.
    (state.handovers().len() >= context.settings.max_handovers).then(|| Wait::open_ended(Hold::BatchFull))
}

/// Returns whether a producer's handover to `owner` must finish before the producer moves again. With a third path,
/// the downstream aggregator would have to be disconnected, which costs the samples of other producers. On LDMS 4.4, it
/// would also stop updating the sets ([`crate::ldmsd::operations::moving`]).
fn must_finish_handover(state: &GroupState, context: PlanContext<'_>, producer: &Name, owner: &Name) -> bool {
    let is_pending =
        |from: &Name| state.handovers().get(&HandoverKey::new(producer, from)).is_some_and(Handover::is_planned);
    context.views.running(owner, producer).is_some_and(|view| view.ready > 0)
        && context.group.aggregators.iter().any(is_pending)
}

/// Returns until when a producer stays on `from`, because it has only just been started or connected there.
/// Moving a producer that has just been taken over would lose as many samples again.
/// The sets of a new, returned or reloaded sampler must first be looked up downstream, on one owner only.
fn held_until(state: &GroupState, context: PlanContext<'_>, producer: &Name, from: &Name) -> Option<MonoTime> {
    let unready = context.views.running(from, producer).filter(|view| view.ready == 0);
    let connected_at = |view: &ProducerView| view.connection_since.filter(|_| view.is_connected).unwrap_or_default();
    let ready_deadline = unready.map(|view| view.readiness_since.max(connected_at(view)) + READY_TIMEOUT);
    let returned_at =
        context.source(producer).filter(|daemon| daemon.source.down.is_none()).and_then(|daemon| daemon.since);
    let new_until = state.newly_placed.get(producer).copied().filter(|_| context.can_connect(from, producer));
    let lookup_deadline =
        returned_at.map(|returned_at| returned_at + READY_TIMEOUT).max(new_until).max(state.reloading_until);
    ready_deadline.max(lookup_deadline).filter(|until| context.now.mono < *until)
}

/// Returns until when a producer stays, because the aggregator behind it has just been failed over and may only be cut off
/// from maestro. The new owner would fetch its sets, while the previous one gets the same sets from its partners.
fn source_in_doubt_until(context: PlanContext<'_>, producer: &Name) -> Option<MonoTime> {
    let source = context.daemon_of(producer).filter(|daemon| context.site.group_of(daemon).is_some())?;
    let until = context.views.of(source).filter(|view| view.contact.is_down())?.since? + READY_TIMEOUT;
    (context.now.mono < until).then_some(until)
}

/// Ends the handovers from aggregators that are down. Those whose new owner was not ready yet become failovers.
fn fail_over_interrupted_handovers(state: &mut GroupState, context: PlanContext<'_>, failovers: &mut Moves) {
    for from in context.group.aggregators.iter().filter(|aggregator| !context.views.is_up(aggregator)) {
        for (producer, to) in state.pending_handovers(context.group, from) {
            failovers.add(from, to, producer);
        }
    }
    let interrupted = state.handovers().keys().filter(|key| !context.views.is_up(&key.from));
    for key in interrupted.cloned().collect::<Vec<_>>() {
        state.finish(&key);
    }
}

fn started_event(state: &GroupState, context: PlanContext<'_>, moving: &Moving) -> Option<ClusterEvent> {
    let event = HandoverStarted {
        group: context.name.clone(),
        moving: moving.clone(),
        cause: state.cause_of(moving)?,
        load: load_of(context, &moving.producers),
    };
    Some(event.into())
}

/// Returns the cause of a move that begins now.
pub(super) fn cause_of(state: &GroupState, context: PlanContext<'_>, from: &Name, to: &Name) -> HandoverCause {
    if context.drains.of(from).is_some_and(|drain| drain.cause != DrainCause::Removal) {
        HandoverCause::Drain
    } else if state.returned.contains(to) {
        HandoverCause::Return
    } else {
        HandoverCause::Balance
    }
}
