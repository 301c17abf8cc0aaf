//! Decides when the previous owner of a producer may stop it without losing a sample, or when a handover has failed.
//!
//! [`super::handover`] describes the phases of a handover.

mod pending;

use std::time::Duration;

use self::pending::PendingHandover;
use super::blocked_paths::paths;
use super::failed_moves::RETRY_PAUSE;
use super::handover::needs_boost;
use super::holds::Wait;
use super::lookup_races::{MAX_OBSERVATION_DELAY, links_from};
use super::overdue_stops;
use super::state::{Cause, GroupState, Handover, HandoverKey, Moves, Phase};
use crate::config::model::Coverage;
use crate::controller::cluster::downstream;
use crate::controller::facts::update_schedule::{MAX_FAST_INTERVAL, TICK_MARGIN, move_timeout, until_deletion_is_safe};
use crate::controller::facts::view::{CollectionState, offered_sets};
use crate::controller::group::plan::{MovePhase, PlanContext, PlanOutcome};
use crate::ldmsd::timing::{SETTLING_TIME, TICK_TIME};
use crate::report::catalog::events::balancing::{HandoverComplete, HandoverFailed};
use crate::report::status::Hold;
use crate::util::{MonoTime, Name};

/// How long a temporary updater takes to update a set that has just become ready: the rest of its own interval, the
/// second after the lookup, and the tick itself.
const BOOSTED_UPDATE_DELAY: Duration = SETTLING_TIME.saturating_add(TICK_TIME.saturating_mul(4));
/// How long before a stop the downstream aggregators are asked for their sets. Their last tick is over by then.
const REPORT_LEAD: Duration = Duration::from_millis(50);
/// The time in which a new connection shows in the views, and is closed between two ticks.
const DISCONNECTION_TIME: Duration = Duration::from_secs(3);
/// A new owner that is not ready after this time is considered unable to collect the producer. Long
/// intervals extend it.
const HANDOVER_TIMEOUT: Duration = Duration::from_mins(1);

/// The next step of a handover.
enum Step {
    Wait(Wait),
    /// Ask each of these downstream aggregators for the sets of one of its producers.
    Ask(Vec<(Name, Name)>),
    /// Disconnect all aggregators from these daemons, so that the previous owner can stop the producer safely.
    Disconnect(Vec<Name>),
    /// Stop the producer on the previous owner. `may_race` is as in [`Phase::Stopping`].
    Stop {
        may_race: bool,
    },
    /// Stop a producer that only stands by there, or a scout without sets. No set moves.
    StopUnused,
    /// Withdraw a stop that cannot be sent. Its moment and its boosts will have passed.
    Withdraw,
    /// Restart the timeout, because the new owner is not the one that is late.
    Extend,
    /// Forget the handover: the previous owner no longer runs the producer.
    Finish,
    /// Leave the producer with the previous owner, because the new one cannot collect it.
    Abandon,
}

impl Step {
    fn wait(hold: Hold, until: MonoTime) -> Step {
        Step::Wait(Wait::until(hold, until))
    }

    /// Replaces a step towards the end of a handover by a wait, if a daemon that it needs is paused.
    fn unless_paused(self, context: PlanContext<'_>, from: &Name, handover: &Handover) -> Step {
        let is_ending = matches!(self, Step::Ask(_) | Step::Disconnect(_) | Step::Stop { .. } | Step::StopUnused);
        if is_ending && context.drains.is_paused(from) {
            // The time of the stop, and the boosts that follow it, are chosen when the previous owner is resumed.
            Step::Wait(Wait::open_ended(Hold::Paused))
        } else if is_ending && handover.is_planned() && !context.paused_downstream(from).is_empty() {
            Step::Wait(Wait::for_paused_downstream(context.now.mono))
        } else {
            self
        }
    }
}

/// Takes the next step of each handover. A producer whose new owner is ready is marked to be stopped on the previous
/// one.
pub(super) fn advance(state: &mut GroupState, context: PlanContext<'_>, outcome: &mut PlanOutcome) {
    if state.handovers().is_empty() {
        return;
    }
    let sets = sets_per_tick(context);
    let updaters: Vec<_> = context.group.updaters.iter().map(Coverage::of).collect();
    // All steps are decided first, because abandoning one handover changes an owner on which another may depend.
    let decide = |(key, handover): (&HandoverKey, &Handover)| {
        let step = next_step(state, context, key, handover, sets, &updaters);
        (key.clone(), handover.is_planned(), step.unless_paused(context, &key.from, handover))
    };
    let steps: Vec<(HandoverKey, bool, Step)> = state.handovers().iter().map(decide).collect();
    let mut taken_over = Moves::default();
    let mut released = Moves::default();
    let mut to_report = Moves::default();
    for (key, is_planned, step) in steps {
        match step {
            Step::Wait(wait) => state.holds.record(&key.from, wait, context, outcome),
            Step::Ask(links) => {
                state.ask_downstream(&key, context.now.mono);
                outcome.to_poll.extend(links);
                state.holds.record(
                    &key.from,
                    Wait::until(Hold::Report, context.now.mono + REPORT_LEAD),
                    context,
                    outcome,
                );
            }
            Step::Disconnect(daemons) => {
                outcome.to_disconnect.extend(daemons.into_iter().map(|daemon| (daemon, key.from.clone())));
                state.holds.record(&key.from, Wait::open_ended(Hold::Disconnection), context, outcome);
            }
            Step::Stop { may_race } => {
                state.stop_previous(&key, may_race);
                if !is_planned && overdue_stops::is_overdue(state, context, &key) {
                    outcome.slow_stores.insert(key.from.clone());
                }
                let is_exact = has_delivered(context, &key, is_planned) && !has_new_link(state, context, &key);
                let moves = if is_exact { &mut taken_over } else { &mut released };
                for (successor, owner) in state.successors(context.group, &key.producer) {
                    moves.add(&key.from, owner, successor);
                    if is_planned {
                        to_report.add(&key.from, owner, successor);
                    }
                }
            }
            Step::StopUnused => state.stop_previous(&key, false),
            Step::Withdraw => {
                state.withdraw_stop(&key);
                state.holds.record(
                    &key.from,
                    Wait::until(Hold::Report, context.now.mono + MAX_OBSERVATION_DELAY),
                    context,
                    outcome,
                );
            }
            Step::Extend => {
                state.extend(&key, context.now.mono);
                let wait = Wait::until(Hold::NewOwner, context.now.mono + MAX_OBSERVATION_DELAY);
                state.holds.record(&key.from, wait, context, outcome);
            }
            Step::Finish => state.finish(&key),
            Step::Abandon => abandon(state, context, &key, outcome),
        }
    }
    for moving in to_report.into_grouped() {
        outcome.events.push(HandoverComplete { group: context.name.clone(), moving }.into());
    }
    outcome.moved.extend(taken_over.into_grouped().map(|moving| (MovePhase::TakenOver, moving)));
    outcome.moved.extend(released.into_grouped().map(|moving| (MovePhase::Released, moving)));
}

/// Why the stop that ends a handover would lose metric sets if it were sent now.
pub(crate) enum StopObstacle {
    /// All aggregators must first disconnect from these daemons.
    Connections(Vec<Name>),
    /// They must, and cannot before this time.
    NotBefore(Option<MonoTime>),
}

/// Repeats the last check of a handover, whose stop may have waited since it was decided. A downstream aggregator can
/// have looked the sets up again meanwhile.
pub(super) fn obstacle_to_stop(
    state: &GroupState,
    context: PlanContext<'_>,
    key: &HandoverKey,
) -> Option<StopObstacle> {
    let handover =
        state.handovers().get(key).filter(|handover| handover.phase == Phase::Stopping { may_race: true })?;
    let previous = context.views.running(&key.from, &key.producer)?;
    if previous.state() == (CollectionState::Stuck { is_confirmed: true }) {
        return None;
    }
    let pending = PendingHandover {
        state,
        context,
        key,
        handover,
        asked_downstream_at: None,
        previous,
        sets_per_tick: 0,
        updaters: &[],
    };
    match pending.last_step(&pending.contested_links()) {
        Step::Disconnect(daemons) => Some(StopObstacle::Connections(daemons)),
        Step::Wait(wait) => Some(StopObstacle::NotBefore(wait.deadline())),
        _ => None,
    }
}

/// Gives a producer back to its previous owner, and keeps it there for [`RETRY_PAUSE`].
fn abandon(state: &mut GroupState, context: PlanContext<'_>, key: &HandoverKey, outcome: &mut PlanOutcome) {
    let HandoverKey { producer, from } = key;
    outcome.requeue_by(context.now.mono + RETRY_PAUSE);
    if let Some(to) = state.give_back(key) {
        // A blocked path has a condition and trials of its own.
        if state.failed.detours.on_failed_handover(context, &to, producer) {
            return;
        }
        state.failed.pin(producer, &to, context.now.mono);
        let event = HandoverFailed {
            group: context.name.clone(),
            producer: producer.clone(),
            from: from.clone(),
            is_paused: context.drains.is_paused(&to),
            to,
            timeout: handover_timeout(context),
            retry_after: RETRY_PAUSE,
        };
        outcome.events.push(event.into());
    }
}

/// Returns how many sets a tick downstream may have to store before a stop is safe. At short intervals that is ignored,
/// because the downstream level needs the rest of the interval to look the sets up again.
fn sets_per_tick(context: PlanContext<'_>) -> usize {
    if context.schedule.handover_interval(context.name) <= MAX_FAST_INTERVAL {
        return 0;
    }
    let groups = context.site.groups_downstream_of(&context.group.aggregators).into_iter().chain([context.name]);
    let members =
        groups.filter_map(|group| context.site.cluster.groups.get(group)).flat_map(|group| &group.aggregators);
    let up = members.filter(|name| context.views.is_up(name));
    up.filter_map(|name| context.views.observed(name)).map(offered_sets).max().unwrap_or(0)
}

pub(super) fn handover_timeout(context: PlanContext<'_>) -> Duration {
    move_timeout(context.schedule.handover_interval(context.name), HANDOVER_TIMEOUT)
}

/// Returns whether a stop waits no longer for a gap between ticks. Below one second, the gaps are so short that a maestro
/// with little CPU time can miss them all, and no move is exact anyway. The other half of the timeout is for the stop.
pub(super) fn has_missed_gaps(context: PlanContext<'_>, handover: &Handover) -> bool {
    context.now.mono >= handover.timed_since + HANDOVER_TIMEOUT / 2
        && context.schedule.handover_interval(context.name) < SETTLING_TIME
}

/// Returns how long the sets of a newly started producer take from being ready to their first update.
pub(super) fn first_update_delay(context: PlanContext<'_>) -> Duration {
    if needs_boost(context) { BOOSTED_UPDATE_DELAY } else { regular_update_delay(context) }
}

/// Returns how long the group's leading updaters take to update a set that has just become ready.
fn regular_update_delay(context: PlanContext<'_>) -> Duration {
    let interval = context.intervals().leading_interval();
    let delay = (SETTLING_TIME + 2 * TICK_TIME).max(2 * interval);
    // Only the sets with fast hints lead, and any fast schedule fetches them within this time.
    let has_only_fast_sets = context.intervals().has_unknown_hints() && interval <= MAX_FAST_INTERVAL;
    if has_only_fast_sets { delay.min(MAX_FAST_INTERVAL) } else { delay }
}

/// Returns whether the previous owner has delivered the latest samples of a producer. It may not have, if it has just
/// come back from a hang.
fn has_delivered(context: PlanContext<'_>, key: &HandoverKey, is_planned: bool) -> bool {
    let returned_at = context.views.up(&key.from).and_then(|view| view.since).filter(|_| !is_planned);
    context.views.running(&key.from, &key.producer).is_some_and(|view| view.state() == CollectionState::Fresh)
        && returned_at.is_none_or(|time| time + context.schedule.all_ticked_after(context.name) < context.now.mono)
        && context.first_fetch_start(&key.from, &key.producer).is_none_or(|start| context.now.mono < start)
}

/// Returns whether an aggregator downstream has connected during a handover, and so has looked the sets up on both paths.
/// The new path must then not wait for a tick: a set that its sampler deletes meanwhile would be lost permanently.
fn has_new_link(state: &GroupState, context: PlanContext<'_>, key: &HandoverKey) -> bool {
    let Some(handover) = state.handovers().get(key) else { return false };
    links_from(context, &key.from).iter().any(|link| {
        // After a silence, only the views of the connections are new.
        let recovered_at = context.views.of(link.aggregator).and_then(|view| view.responsiveness.recovered_at);
        link.view.is_connected && link.view.connection_since > recovered_at.max(Some(handover.since))
    })
}

/// Returns whether an LDMS 4.4 has yet to disconnect from a replaced aggregator that is back. It would stop updating
/// the new owner's copy of each set that this one deletes ([`crate::ldmsd::operations::silence`]).
fn awaits_downstream_stop(context: PlanContext<'_>, aggregator: &Name) -> bool {
    context.replaced.contains(aggregator)
        && downstream::collectors(context.site, aggregator).any(|(collector, producer)| {
            context.views.up(collector).is_some_and(|view| view.is_v44)
                && context.views.running(collector, producer).is_some_and(|view| !view.state().is_ready())
        })
}

fn next_step(
    state: &GroupState,
    context: PlanContext<'_>,
    key: &HandoverKey,
    handover: &Handover,
    sets_per_tick: usize,
    updaters: &[Option<Coverage>],
) -> Step {
    let Some(previous) = context.views.running(&key.from, &key.producer) else { return Step::Finish };
    let is_forced = overdue_stops::is_overdue(state, context, key);
    let is_unreachable = context.views.contact(&key.from).has_timed_out() && !is_forced;
    let Phase::Overlapping { asked_downstream_at } = handover.phase else {
        return if is_unreachable { Step::Withdraw } else { Step::Wait(Wait::open_ended(Hold::Stop)) };
    };
    if is_unreachable {
        return Step::Wait(Wait::until(Hold::Report, context.now.mono + MAX_OBSERVATION_DELAY));
    }
    if previous.is_idle && !handover.is_planned() {
        // The producer was only a standby. If it were fetched until it stops, its sets would briefly appear downstream.
        return Step::StopUnused;
    }
    let pending =
        PendingHandover { state, context, key, handover, asked_downstream_at, previous, sets_per_tick, updaters };
    if is_forced
        && (pending.has_been_replaced() || pending.successors_ready_since().is_some())
        && !pending.has_silent_successor()
    {
        return pending.last_step(&pending.contested_links());
    }
    // Cheap queries do not show that sets have become ready, so a view from before the handover may be out of date. The
    // aggregator is being queried.
    if previous.seen_at < Some(handover.since) {
        return Step::wait(Hold::Report, pending.deadline());
    }
    if handover.cause == Cause::Scout && previous.offered == 0 {
        return Step::StopUnused;
    }
    if context.now.mono < handover.since + DISCONNECTION_TIME && awaits_downstream_stop(context, &key.from) {
        return Step::wait(Hold::Disconnection, context.now.mono + TICK_MARGIN);
    }
    if previous.state() == (CollectionState::Stuck { is_confirmed: true }) {
        return Step::Stop { may_race: false };
    }
    if !previous.state().is_ready() || pending.leaves_all_sets_behind() || paths::is_isolated(context, &key.from) {
        // No sample can be lost. But the stop would wait for a gap between ticks, and a tick can make the sets ready.
        let ticks = context.schedule.ticks_affecting(&context.site.relations, &key.from);
        let up_since = context.views.up(&key.from).and_then(|view| view.since).unwrap_or_default();
        let catch_up = up_since + TICK_MARGIN - context.now.mono;
        let delay = catch_up + until_deletion_is_safe(context.now.wall + catch_up, &ticks, 0);
        return if delay.is_zero() || has_missed_gaps(context, handover) {
            Step::Stop { may_race: false }
        } else {
            Step::wait(Hold::Tick, context.now.mono + delay)
        };
    }
    match pending.successors_ready_since() {
        Some(ready_since) => pending.step_when_ready(ready_since),
        None => pending.step_when_not_ready(),
    }
}
