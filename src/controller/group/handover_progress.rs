//! Decides when the previous owner of a producer may stop it without losing a sample, or when a handover has failed.
//!
//! [`super::handover`] describes the phases of a handover.

use std::collections::HashSet;
use std::time::Duration;

use super::balancer::load_of;
use super::handover::needs_boost;
use super::holds::Wait;
use super::lookup_races::{Link, MAX_OBSERVATION_DELAY, Owner, contested_links};
use super::state::{GroupState, Handover, HandoverKey, Moves, Phase, is_split};
use crate::config::model::Coverage;
use crate::controller::cluster::downstream;
use crate::controller::cluster::downstream::{Edges, Hop};
use crate::controller::facts::update_schedule::{
    MAX_FAST_INTERVAL, TICK_MARGIN, slowest_interval, until_best_handover, until_deletion_is_safe,
};
use crate::controller::facts::view::{CollectionState, DaemonView, Health, ProducerView, offered_sets};
use crate::controller::facts::workload::tick_work;
use crate::controller::group::plan::{Disconnection, MovePhase, PlanContext, PlanOutcome};
use crate::ldmsd::observation::ObservedProducerSet;
use crate::ldmsd::timing::{SETTLING_TIME, TICK_TIME};
use crate::report::catalog::events::balancing::{HandoverComplete, HandoverFailed};
use crate::report::status::Hold;
use crate::util::{MonoTime, Name};

/// How long a temporary updater takes to update a set that has just become ready: the rest of its own interval, the
/// second after the lookup, and the tick itself.
const BOOSTED_UPDATE_DELAY: Duration = SETTLING_TIME.saturating_add(TICK_TIME.saturating_mul(4));
/// How long before a stop the downstream aggregators are asked for their sets. Their last tick is over by then.
const REPORT_LEAD: Duration = Duration::from_millis(50);
/// How long after a request, plus one interval, the downstream aggregators are asked again.
const REPORT_LIFETIME: Duration = Duration::from_secs(4);
/// A new owner that is not ready after this time is considered unable to collect the producer. Long
/// intervals extend it.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a producer stays where it is after a failed handover.
const PIN_DURATION: Duration = Duration::from_secs(300);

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
    /// Stop a producer that only stands by there. No set moves.
    StopStandby,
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
        let is_ending = matches!(self, Step::Ask(_) | Step::Disconnect(_) | Step::Stop { .. } | Step::StopStandby);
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
                let moves = if has_delivered(context, &key, is_planned) { &mut taken_over } else { &mut released };
                for (successor, owner) in state.successors(context.group, &key.producer) {
                    moves.add(&key.from, owner, successor);
                    if is_planned {
                        to_report.add(&key.from, owner, successor);
                    }
                }
            }
            Step::StopStandby => state.stop_previous(&key, false),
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
pub(in crate::controller) enum StopObstacle {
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

/// Gives a producer back to its previous owner, and keeps it there for [`PIN_DURATION`].
fn abandon(state: &mut GroupState, context: PlanContext<'_>, key: &HandoverKey, outcome: &mut PlanOutcome) {
    let HandoverKey { producer, from } = key;
    if let Some(to) = state.give_back(key) {
        let event = HandoverFailed {
            group: context.name.clone(),
            producer: producer.clone(),
            from: from.clone(),
            is_paused: context.drains.is_paused(&to),
            to,
            timeout: handover_timeout(context),
            retry_after: PIN_DURATION,
        };
        outcome.events.push(event.into());
    }
    let pinned_until = context.now.mono + PIN_DURATION;
    state.pinned.insert(producer.clone(), pinned_until);
    outcome.requeue_by(pinned_until);
}

/// Returns how many sets a tick downstream may have to store before a stop is safe. At short intervals that is ignored,
/// because the downstream level needs the rest of the interval to look the sets up again.
fn sets_per_tick(context: PlanContext<'_>) -> usize {
    if context.schedule.longest_interval(context.name) <= MAX_FAST_INTERVAL {
        return 0;
    }
    let groups = context.site.groups_downstream_of(&context.group.aggregators).into_iter().chain([context.name]);
    let members =
        groups.filter_map(|group| context.site.cluster.groups.get(group)).flat_map(|group| &group.aggregators);
    let up = members.filter(|name| context.views.is_up(name));
    up.filter_map(|name| context.views.observed(name)).map(offered_sets).max().unwrap_or(0)
}

fn handover_timeout(context: PlanContext<'_>) -> Duration {
    context.schedule.move_timeout(context.name, HANDOVER_TIMEOUT)
}

/// Returns how long the sets of a newly started producer take from being ready to their first update.
pub(super) fn first_update_delay(context: PlanContext<'_>) -> Duration {
    if needs_boost(context) { BOOSTED_UPDATE_DELAY } else { regular_update_delay(context) }
}

/// Returns how long the group's regular updaters take to update a set that has just become ready.
fn regular_update_delay(context: PlanContext<'_>) -> Duration {
    (SETTLING_TIME + 2 * TICK_TIME).max(2 * slowest_interval(&context.group.updaters))
}

/// Returns whether the previous owner has delivered the latest samples of a producer. It may not have, if it has just
/// come back from a hang.
fn has_delivered(context: PlanContext<'_>, key: &HandoverKey, is_planned: bool) -> bool {
    let returned_at = context.views.up(&key.from).and_then(|view| view.since).filter(|_| !is_planned);
    context.views.running(&key.from, &key.producer).is_some_and(|view| view.state() == CollectionState::Fresh)
        && returned_at.is_none_or(|time| time + context.schedule.longest_interval(context.name) < context.now.mono)
        && context.first_fetch_start(&key.from, &key.producer).is_none_or(|start| context.now.mono < start)
}

/// Returns whether a boost is running two or more levels downstream of a daemon. A disconnection from the daemon would
/// delete sets that the boost may be fetching. A store on the next level suspends its own boosts for the stop.
fn has_distant_boost(context: PlanContext<'_>, daemon: &Name) -> bool {
    let is_connected =
        |hop: &Hop<'_>| context.views.running(hop.aggregator, hop.producer).is_some_and(|view| view.is_connected);
    let hops = downstream::walk(context.site, daemon, Edges::Configured, is_connected);
    hops.into_iter()
        .filter(|hop| hop.upstream != daemon)
        .filter_map(|hop| context.views.boosts(hop.aggregator)?.start_for(hop.producer))
        .any(|start| start <= context.now.mono)
}

/// Returns whether no aggregator of some group downstream responds, so that none can report a new connection.
fn is_downstream_group_silent(context: PlanContext<'_>) -> bool {
    let is_silent = |member: &Name| {
        context.failure_detector.has_timed_out(member)
            || context.views.of(member).is_some_and(|view| view.health == Health::Down)
    };
    let mut groups = context.group.aggregators.iter().flat_map(|member| context.site.relations.groups_above(member));
    groups.any(|group| {
        context.site.cluster.groups.get(group).is_some_and(|group| group.aggregators.iter().all(is_silent))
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
    let is_unreachable = context.failure_detector.has_timed_out(&key.from);
    let Phase::Overlapping { asked_downstream_at } = handover.phase else {
        return if is_unreachable { Step::Withdraw } else { Step::Wait(Wait::open_ended(Hold::Stop)) };
    };
    if is_unreachable {
        return Step::Wait(Wait::until(Hold::Report, context.now.mono + MAX_OBSERVATION_DELAY));
    }
    if previous.is_idle && !handover.is_planned() {
        // The producer was only a standby. If it were fetched until it stops, its sets would briefly appear downstream.
        return Step::StopStandby;
    }
    let pending =
        PendingHandover { state, context, key, handover, asked_downstream_at, previous, sets_per_tick, updaters };
    // Cheap queries do not show that sets have become ready, so a view from before the handover may be out of date. The
    // aggregator is being queried.
    if previous.seen_at < Some(handover.since) {
        return Step::wait(Hold::Report, pending.deadline());
    }
    if previous.state() == (CollectionState::Stuck { is_confirmed: true }) {
        return Step::Stop { may_race: false };
    }
    if !previous.state().is_ready() || pending.leaves_all_sets_behind() {
        // No sample can be lost. But the stop would wait for a gap between ticks, and a tick can make the sets ready.
        let ticks = context.schedule.ticks_affecting(&context.site.relations, &key.from);
        let up_since = context.views.up(&key.from).and_then(|view| view.since).unwrap_or_default();
        let catch_up = up_since + TICK_MARGIN - context.now.mono;
        let delay = catch_up + until_deletion_is_safe(context.now.wall + catch_up, &ticks, 0);
        return if delay.is_zero() {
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

/// A handover whose producer has not been stopped on the previous owner yet.
struct PendingHandover<'a> {
    state: &'a GroupState,
    context: PlanContext<'a>,
    key: &'a HandoverKey,
    handover: &'a Handover,
    asked_downstream_at: Option<MonoTime>,
    /// The view of the producer on the previous owner.
    previous: &'a ProducerView,
    /// The number of sets for which the stop must leave a tick time.
    sets_per_tick: usize,
    /// The configured updaters of the group; `None` for one that only the daemons can evaluate.
    updaters: &'a [Option<Coverage>],
}

impl PendingHandover<'_> {
    fn deadline(&self) -> MonoTime {
        self.handover.timed_since + handover_timeout(self.context)
    }

    /// Returns since when the producer, or each of its parts if it is split, has been ready on its new owner; `None` if
    /// one is not ready, or if a new owner lacks its downstream connection.
    fn successors_ready_since(&self) -> Option<MonoTime> {
        let successors = self.state.successors(self.context.group, &self.key.producer);
        let mut latest = None;
        for (successor, owner) in &successors {
            latest = latest.max(Some(self.successor_ready_since(successor, owner)?));
        }
        let are_connected = successors.iter().all(|(_, owner)| self.context.is_connected_downstream(owner));
        if are_connected { latest } else { None }
    }

    /// Returns since when `owner` has had as many ready sets of `successor` as it should; `None` if it has fewer.
    fn successor_ready_since(&self, successor: &Name, owner: &Name) -> Option<MonoTime> {
        let context = self.context;
        let from = &self.key.from;
        // A report from before the handover does not count: the new owner may have been stopping the producer then.
        let view = context.views.running(owner, successor).filter(|view| view.seen_at >= Some(self.handover.since))?;
        if matches!(view.state(), CollectionState::Stuck { .. }) {
            return None;
        }
        match context.share(successor) {
            // A daemon has each set only once, so a share can do no more than connect while its whole producer runs on
            // the same aggregator. It then counts as having always been ready. If the whole producer runs on several
            // aggregators, they stop it one after the other.
            Some(share) if owner == from || (owner < from && context.views.running(owner, &share.of).is_some()) => {
                (view.offered > 0).then_some(MonoTime::ORIGIN)
            }
            Some(_) => {
                (view.ready >= load_of(context, [successor]).unwrap_or_default().sets).then_some(view.ready_since)
            }
            None => self.has_moving_sets(successor, owner, view).then_some(view.ready_since),
        }
    }

    /// Divides the sets that are ready on the previous owner into those that move and those that are left behind,
    /// because only an earlier or a foreign updater has pulled them.
    fn ready_sets(&self) -> (Vec<&ObservedProducerSet>, Vec<&ObservedProducerSet>) {
        let HandoverKey { producer, from } = self.key;
        self.sets_on(from, producer).filter(|set| set.state.is_ready()).partition(|set| {
            let pulls = |updater: &Coverage| updater.has(producer) && updater.may_fetch(&set.instance, &set.schema);
            self.updaters.iter().any(|updater| updater.as_ref().is_none_or(pulls))
        })
    }

    fn leaves_all_sets_behind(&self) -> bool {
        let (_, left_behind) = self.ready_sets();
        left_behind.len() >= self.previous.ready
    }

    /// Returns whether `owner` has looked up all sets that move.
    fn has_moving_sets(&self, successor: &Name, owner: &Name, view: &ProducerView) -> bool {
        let (moving, left_behind) = self.ready_sets();
        // The numbers alone do not show whether the owner has other sets instead.
        let unready = self.sets_on(owner, successor).filter(|set| !set.state.is_ready());
        let unready: HashSet<&str> = unready.map(|set| &*set.instance).collect();
        view.ready + left_behind.len() >= self.previous.ready
            && moving.iter().all(|set| !unready.contains(&*set.instance))
    }

    fn sets_on(&self, aggregator: &Name, producer: &Name) -> impl Iterator<Item = &ObservedProducerSet> {
        let found = self.context.views.observed(aggregator).and_then(|observed| observed.producers.get(producer));
        found.into_iter().flat_map(|found| &found.sets)
    }

    /// Waits for the new owner until the deadline, and then gives up.
    fn step_when_not_ready(&self) -> Step {
        let now = self.context.now.mono;
        let have_sets = || {
            let successors = self.state.successors(self.context.group, &self.key.producer);
            successors.iter().all(|(successor, owner)| self.successor_ready_since(successor, owner).is_some())
        };
        // An aggregator that stores would do so twice for as long as the handover takes.
        if self.context.group.stores.is_empty() && is_downstream_group_silent(self.context) && have_sets() {
            return Step::Extend;
        }
        // A split is never undone, so the handover of a split producer is never abandoned.
        if now >= self.deadline() && !is_split(self.context.group, &self.key.producer) {
            Step::Abandon
        } else {
            Step::wait(Hold::NewOwner, self.deadline().max(now + Duration::from_micros(1)))
        }
    }

    /// Chooses a safe moment to stop the producer, whose new owner has been ready since `ready_since`.
    fn step_when_ready(&self, ready_since: MonoTime) -> Step {
        let context = self.context;
        let now = context.now;
        // No moment is far enough from the ticks of a temporary updater. The group is planned again when it ends.
        let is_boosted =
            context.first_fetch_start(&self.key.from, &self.key.producer).is_some_and(|start| start <= now.mono);
        let disconnection = Disconnection::downstream_of(context.disconnections, &self.key.from);
        if disconnection.is_none() {
            if is_boosted {
                return Step::wait(Hold::FirstFetch, self.deadline().max(now.mono + MAX_OBSERVATION_DELAY));
            }
            let successors = self.state.successors(context.group, &self.key.producer);
            if successors.iter().any(|(_, owner)| context.disconnections.contains_key(*owner)) {
                return Step::wait(Hold::NewOwner, now.mono + MAX_OBSERVATION_DELAY);
            }
            // If the new owner has failed, the producer stays here without a loss.
            let is_silent = |owner: &Name| context.views.of(owner).is_some_and(DaemonView::is_silent);
            if now.mono < self.deadline() && successors.iter().any(|(_, owner)| is_silent(owner)) {
                return Step::wait(Hold::NewOwner, now.mono + TICK_MARGIN);
            }
            if now.mono < self.deadline() && successors.iter().any(|(_, owner)| self.would_fetch_early(owner)) {
                return Step::wait(Hold::FirstFetch, self.deadline());
            }
        }
        let earliest = self.earliest_stop(ready_since).max(now.mono);
        let links = self.contested_links();
        if let Some(disconnection) = disconnection {
            if !disconnection.is_complete {
                return Step::wait(Hold::Disconnection, disconnection.until);
            }
            // No samples of the previous owner get through, so the ticks of the updaters do not matter.
            if earliest <= now.mono {
                return self.last_step(&links);
            }
        }
        if let Some(until) = self.path_busy_until() {
            return Step::wait(Hold::Tick, until);
        }
        let ticks = context.schedule.ticks_affecting(&context.site.relations, &self.key.from);
        let stop_at = earliest + until_best_handover(now.wall + (earliest - now.mono), &ticks, self.sets_per_tick);
        if let Some(step) = self.step_to_report(&links, stop_at) {
            step
        } else if stop_at > now.mono {
            Step::wait(Hold::Tick, stop_at)
        } else {
            self.last_step(&links)
        }
    }

    /// Returns whether a boost downstream of a new owner would fetch the moving sets before their missed tick, and so
    /// store a sample twice. At short intervals, no move is that exact.
    fn would_fetch_early(&self, owner: &Name) -> bool {
        let (context, now) = (self.context, self.context.now.mono);
        let sets: Vec<&str> = self.sets_on(&self.key.from, &self.key.producer).map(|set| &*set.instance).collect();
        let fetches = |hop: &Hop<'_>| {
            context.views.boosts(hop.aggregator).is_some_and(|boosts| boosts.fetches_any(hop.producer, &sets, now))
        };
        context.schedule.longest_interval(context.name) > MAX_FAST_INTERVAL
            && downstream::walk(context.site, owner, Edges::Configured, |_| true).iter().any(fetches)
    }

    /// Returns when to check again, if the previous owner or an aggregator downstream of it may be behind with a tick.
    /// At short intervals, a slow aggregator is always behind, so waiting gains nothing.
    fn path_busy_until(&self) -> Option<MonoTime> {
        let (context, now) = (self.context, self.context.now.mono);
        if context.schedule.longest_interval(context.name) <= MAX_FAST_INTERVAL {
            return None;
        }
        let collects = |hop: &Hop<'_>| {
            let producer = context.views.observed(hop.aggregator).and_then(|found| found.producers.get(hop.producer));
            producer.is_some_and(|producer| producer.state.is_started()) && !context.replaced.contains(hop.aggregator)
        };
        let hops = downstream::walk(context.site, &self.key.from, Edges::Configured, collects);
        let path = hops.iter().map(|hop| hop.aggregator).chain([&self.key.from]);
        let busy_until = path.filter_map(|name| context.views.of(name)).filter_map(|view| {
            if view.is_silent() {
                Some(self.deadline().min(now + TICK_MARGIN))
            } else {
                Some(view.responsiveness.recovered_at? + tick_work(self.sets_per_tick))
            }
        });
        busy_until.max().filter(|until| now < *until)
    }

    /// Returns from when the new owner supplies every sample that the downstream levels have not fetched yet.
    fn earliest_stop(&self, ready_since: MonoTime) -> MonoTime {
        let PendingHandover { context, handover, .. } = *self;
        // Sets that the new owner has kept through an outage of its own are trusted no more than those of a new
        // connection.
        let start = if handover.is_planned() { ready_since.max(handover.since) } else { ready_since };
        let now = context.now;
        let by_regular_updaters = match context.exact_timing().last_tick_to_serve(now.wall_at(start)) {
            Some(tick) => now.mono + (tick - now.wall),
            None => start + regular_update_delay(context),
        };
        let fetched_at = if self.all_successors(|view| view.boosted_until > Some(start)) {
            now.mono
        } else if !handover.is_planned() && self.all_successors(|view| view.flow.age.is_some()) {
            by_regular_updaters.min(ready_since + BOOSTED_UPDATE_DELAY)
        } else {
            by_regular_updaters
        };
        // A paused aggregator gets no boost, so its own tick must look the sets up.
        let successors = self.state.successors(context.group, &self.key.producer);
        let paused: Vec<_> = successors.into_iter().map(|(_, owner)| context.paused_downstream(owner)).collect();
        let ticks = paused.iter().flatten().filter_map(|aggregator| {
            context.schedule.next_slow_tick(context.site.relations.group_of(aggregator)?, now.wall_at(start))
        });
        ticks.map(|tick| now.mono + (tick + TICK_MARGIN - now.wall)).fold(fetched_at, MonoTime::max)
    }

    /// Returns whether the producer, or each of its parts if it is split, meets a condition on its new owner.
    fn all_successors(&self, condition: impl Fn(&ProducerView) -> bool) -> bool {
        let successors = self.state.successors(self.context.group, &self.key.producer);
        let mut views = successors.iter().map(|(successor, owner)| self.context.views.running(owner, successor));
        views.all(|view| view.is_some_and(&condition))
    }

    fn contested_links(&self) -> Vec<Link<'_>> {
        let successors = self.state.successors(self.context.group, &self.key.producer);
        let owners = successors
            .into_iter()
            .filter_map(|(successor, name)| Some(Owner { name, view: self.context.views.running(name, successor)? }));
        contested_links(self.context, Owner { name: &self.key.from, view: self.previous }, owners)
    }

    /// Returns the step that obtains a current report about `links`; `None` if there is one. The previous report of an
    /// aggregator that maestro cannot reach counts as current.
    fn step_to_report(&self, links: &[Link<'_>], stop_at: MonoTime) -> Option<Step> {
        let now = self.context.now.mono;
        if links.is_empty() {
            return None;
        }
        if now + REPORT_LEAD < stop_at {
            return Some(Step::wait(Hold::Tick, stop_at - REPORT_LEAD));
        }
        // A report that came too late for one safe moment serves the next.
        let lifetime = REPORT_LIFETIME + self.context.schedule.longest_interval(self.context.name);
        let Some(asked_at) = self.asked_downstream_at.filter(|time| now <= *time + lifetime) else {
            return Some(Step::Ask(
                links.iter().map(|link| (link.aggregator.clone(), link.producer.clone())).collect(),
            ));
        };
        let is_awaited = |link: &Link<'_>| {
            link.view.seen_at < Some(asked_at) && !self.context.failure_detector.has_timed_out(link.aggregator)
        };
        links.iter().any(is_awaited).then(|| Step::wait(Hold::Report, now + REPORT_LEAD))
    }

    /// Stops the producer, unless one of `links` must be closed first.
    fn last_step(&self, links: &[Link<'_>]) -> Step {
        let moving = self.sets_on(&self.key.from, &self.key.producer).map(|set| &*set.instance).collect();
        let endangered: Vec<_> = links.iter().filter(|link| link.may_have_lost(self.context, &moving)).collect();
        if endangered.iter().any(|link| self.context.drains.is_paused(link.aggregator)) {
            return Step::Wait(Wait::for_paused_downstream(self.context.now.mono));
        }
        // A link that has outlasted its disconnection cannot be closed.
        let is_over = |daemon: &Name| self.context.disconnections.get(daemon).is_some_and(|each| each.is_complete);
        let daemons: Vec<Name> =
            endangered.iter().map(|link| link.upstream).filter(|daemon| !is_over(daemon)).cloned().collect();
        if daemons.is_empty() {
            Step::Stop { may_race: true }
        } else if self.context.now.mono < self.deadline()
            && daemons.iter().any(|daemon| has_distant_boost(self.context, daemon))
        {
            Step::wait(Hold::FirstFetch, self.context.now.mono + MAX_OBSERVATION_DELAY)
        } else {
            Step::Disconnect(daemons)
        }
    }
}
