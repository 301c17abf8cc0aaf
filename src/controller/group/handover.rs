//! Hands a producer over from the aggregator that collects it to the one that should, without a lost sample.
//!
//! These are the phases ([`crate::ldmsd::operations::moving`]):
//!
//! 1. The new aggregator starts the producer.
//! 2. Its sets become ready there *and are updated once*, which a daemon does only a second after the lookup. The level
//!    above is connected to that aggregator.
//! 3. The former aggregator stops the producer, away from the ticks of the updaters above: deleting a set while it is
//!    being fetched kills a storing daemon of the development line.
//! 4. The level above looks the sets up quickly.
//!
//! The producers of a lost aggregator are taken over at once ([`crate::ldmsd::operations::losing`]).

use std::collections::{BTreeMap, HashSet};
use std::time::Duration;

use super::balancer::load_of;
use super::state::{GroupState, Handover, Moves, is_cut};
use crate::controller::daemons::collectors;
use crate::controller::drains::DrainCause;
use crate::controller::plan::{Disconnection, MovePhase, PlanContext, PlanOutcome};
use crate::controller::update_schedule::{slowest_interval, until_best_handover};
use crate::controller::view::{CollectionState, ProducerView};
use crate::facts::{Fact, Measured, Moving};
use crate::ldmsd::observation::ObservedProducer;
use crate::notation::Name;
use crate::notation::time::{MonoTime, Now};
use crate::notation::words::many;

/// A set is not updated during its first second; a little more for the tick itself.
const FIRST_UPDATE: Duration = Duration::from_millis(1_200);
/// The longest time until the next tick of a temporary updater.
const BOOST_TICK: Duration = Duration::from_millis(200);
/// If sets are fetched less often than this, the new aggregator fetches them quickly at first. Otherwise the second
/// tick of its updaters comes soon enough.
const SLOW_INTERVAL: Duration = Duration::from_secs(2);
/// One temporary updater fetches up to so many sets in good time.
const MOST_BOOSTED_SETS: usize = 5_000;
/// How long a temporary updater can be relied on, from the start of a hand-over. Sets that are ready too late for it
/// wait for the usual updaters.
const BOOSTED: Duration = Duration::from_millis(3_400);
/// So long after a producer has moved, the levels above may fetch its sets quickly: as long as a temporary updater runs,
/// and a second for a busy daemon to start it.
const BOOSTED_ABOVE: Duration = Duration::from_millis(4_500);
/// So much later than a connection is made, or a set is ready, that is known here.
const KNOWN_WITHIN: Duration = Duration::from_secs(1);
/// How long a new owner may take to become ready before it is taken to be unable to collect the producer.
const PATIENCE: Duration = Duration::from_secs(60);
/// How long a producer that has been started may take to have metric sets.
const READY_WITHIN: Duration = Duration::from_secs(5);
/// How long a producer that could not be moved stays where it is.
const PINNED: Duration = Duration::from_secs(300);

/// Finds misplaced producers: they run on another aggregator than their owner, because a hung aggregator woke up or
/// somebody started them. Their owner must be ready before they are stopped there.
pub(super) fn find_misplaced(state: &mut GroupState, c: PlanContext<'_>) {
    for (aggregator, view) in c.up() {
        for (producer, found) in view.producers.iter().filter(|(_, found)| found.is_started) {
            let stands_by = found.is_idle && state.standbys.get(producer) == Some(aggregator);
            let is_elsewhere = match state.owners.get(producer) {
                Some(owner) => owner != aggregator,
                // A producer that was cut into shares has no owner.
                None => is_cut(c.group, producer),
            };
            if is_elsewhere && !stands_by {
                let key = (producer.clone(), aggregator.clone());
                state.handovers.entry(key).or_insert_with(|| Handover::since(c.now));
            }
        }
    }
}

/// If the owner of a producer is lost while a former owner still collects the producer, the former one becomes the
/// owner again.
pub(super) fn follow_survivors(state: &mut GroupState, c: PlanContext<'_>) {
    let is_orphaned = |producer: &Name| state.owners.get(producer).is_some_and(|owner| !c.views.is_up(owner));
    let collects = |(producer, from): &&(Name, Name)| {
        is_orphaned(producer) && c.views.running(from, producer).is_some_and(|found| !found.is_idle)
    };
    let back: Vec<(Name, Name)> = state.handovers.keys().filter(collects).cloned().collect();
    for (producer, from) in back {
        state.handovers.remove(&(producer.clone(), from.clone()));
        state.owners.insert(producer, from);
    }
}

/// Makes `target` the owners of the group's producers. An aggregator that gives a producer away goes on collecting it
/// until the new owner is ready. Returns the producers of lost aggregators, which are taken over at once, and those
/// that these had yet to hand over.
pub(super) fn hand_over(
    state: &mut GroupState,
    target: BTreeMap<Name, Name>,
    c: PlanContext<'_>,
    changes: &mut PlanOutcome,
) -> Vec<Moving> {
    let (mut orphans, mut moving, mut new) = (Moves::default(), Moves::default(), Moves::default());
    let is_slow = slowest_interval(&c.group.updaters) > SLOW_INTERVAL;
    for (producer, to) in target {
        let from = match state.owners.get(&producer) {
            Some(from) if *from == to => continue,
            Some(from) => from.clone(),
            None => {
                new.add(&to, &to, &producer);
                state.owners.insert(producer, to);
                continue;
            }
        };
        let is_lost = !c.views.is_up(&from);
        if !is_lost && c.drains.is_paused(&from) {
            continue;
        }
        let pinned_until = state.pinned.get(&producer).copied();
        // A producer that has just been taken over would lose as much once more.
        let begun = c.views.running(&from, &producer).filter(|found| found.ready == 0);
        let ready_by = begun.map(|found| found.unready_since + READY_WITHIN);
        let waits_until = pinned_until.max(ready_by).filter(|until| c.now.mono < *until);
        if let Some(until) = waits_until.or(c.handovers_blocked_until).filter(|_| !is_lost) {
            changes.requeue_by(until);
            continue;
        }
        // More producers are handed over when some of the present hand-overs are done.
        if !is_lost && state.handovers.len() >= c.settings.max_handovers {
            continue;
        }
        state.handovers.remove(&(producer.clone(), to.clone()));
        let from_here = state.handovers.range_mut((producer.clone(), Name::from(""))..);
        for (_, waiting) in from_here.take_while(|((name, _), _)| *name == producer) {
            *waiting = Handover::since(c.now);
        }
        if is_lost {
            orphans.add(&from, &to, &producer);
        } else if c.views.running(&from, &producer).is_some() {
            let handover = Handover { is_planned: true, is_boosted: is_slow, ..Handover::since(c.now) };
            state.handovers.insert((producer.clone(), from.clone()), handover);
            moving.add(&from, &to, &producer);
        } else {
            // It has not been started there yet.
            new.add(&to, &to, &producer);
        }
        state.owners.insert(producer, to);
    }
    for from in c.group.aggregators.iter().filter(|from| !c.views.is_up(from)) {
        for (producer, to) in state.handed_over_by(c.group, from) {
            orphans.add(from, to, producer);
        }
    }
    state.handovers.retain(|(_, from), _| c.views.is_up(from));
    // No aggregator has the sets of new producers yet, and the usual updaters would need two ticks for them.
    changes.moved.extend(new.all().filter(|_| is_slow).map(|started| (MovePhase::Starting, started)));
    for moving in moving.all() {
        let Moving { from, to, producers } = &moving;
        let all = many(producers.len(), "producer");
        let what = if c.is_weighed {
            let load = load_of(c, producers);
            format!("handing over {load} of {all} from {from} to {to}, for the balance")
        } else {
            format!("handing over {all} from {from} to {to}")
        };
        let cause = Measured::Moves(cause_of_move(state, c, from, to));
        changes.facts.push(moving_fact(what, &moving).measured(cause));
        if is_slow {
            limit_boost(state, c, &moving);
            changes.moved.push((MovePhase::Starting, moving));
        }
    }
    orphans.all().collect()
}

fn moving_fact(what: String, moving: &Moving) -> Fact {
    Fact { moves: vec![moving.clone()], ..Fact::news(what).of([&moving.from, &moving.to]) }
}

/// Why producers are handed over, in one word.
fn cause_of_move(state: &GroupState, c: PlanContext<'_>, from: &Name, to: &Name) -> &'static str {
    if c.drains.of(from).is_some_and(|drain| drain.cause != DrainCause::Removal) {
        "drain"
    } else if state.returned.contains(to) {
        "return"
    } else {
        "balance"
    }
}

/// If the producers have more sets than one temporary updater fetches in good time, they wait for the usual updaters.
fn limit_boost(state: &mut GroupState, c: PlanContext<'_>, Moving { from, producers, .. }: &Moving) {
    let offered = producers.iter().filter_map(|producer| c.views.running(from, producer)).map(|found| found.offered);
    if offered.sum::<usize>() > MOST_BOOSTED_SETS {
        for producer in producers {
            if let Some(handover) = state.handovers.get_mut(&(producer.clone(), from.clone())) {
                handover.is_boosted = false;
            }
        }
    }
}

/// The next step of a hand-over.
enum Verdict {
    /// The producer no longer runs on the former aggregator.
    Gone,
    /// It may be stopped there now.
    Stop,
    /// It may be stopped there as soon as the level above has no connection to the former aggregator.
    Release,
    /// It is being stopped there, and still runs.
    Stopping,
    /// Not yet; look again at that time on the monotonic clock.
    Wait(MonoTime),
    /// The new owner cannot collect it.
    Abandon,
}

/// Checks how far the hand-overs are. Producers that have been taken over are marked to be stopped on their former
/// aggregators.
pub(super) fn review(state: &mut GroupState, c: PlanContext<'_>, changes: &mut PlanOutcome) {
    let judged: Vec<((Name, Name), bool, Verdict)> = state
        .handovers
        .iter()
        .map(|(key, handover)| (key.clone(), handover.is_planned, judge(state, c, key, handover)))
        .collect();
    let (mut taken_over, mut told) = (Moves::default(), Moves::default());
    for (key, is_planned, verdict) in judged {
        let (producer, from) = &key;
        match verdict {
            Verdict::Wait(at) => changes.requeue_by(at),
            Verdict::Stopping => {}
            Verdict::Release => {
                changes.to_disconnect.insert(from.clone());
            }
            Verdict::Gone => {
                state.handovers.remove(&key);
            }
            Verdict::Stop => {
                for (unit, owner) in state.successors(c.group, producer) {
                    taken_over.add(from, owner, unit);
                    if is_planned {
                        told.add(from, owner, unit);
                    }
                }
                if let Some(handover) = state.handovers.get_mut(&key) {
                    handover.is_stopping = true;
                }
            }
            Verdict::Abandon => {
                state.handovers.remove(&key);
                if let Some(to) = state.owners.insert(producer.clone(), from.clone()) {
                    let what = format!("{to} cannot collect {producer}, which {from} can");
                    changes.facts.push(Fact::warning(what).because("it stays there").of([from, &to]));
                }
                state.pinned.insert(producer.clone(), c.now.mono + PINNED);
                changes.requeue_by(c.now.mono + PINNED);
            }
        }
    }
    for moving in told.all() {
        let Moving { from, to, producers } = &moving;
        let what = format!("{} went from {from} to {to}", many(producers.len(), "producer"));
        changes.facts.push(moving_fact(what, &moving));
    }
    changes.moved.extend(taken_over.all().map(|moving| (MovePhase::TakenOver, moving)));
}

/// How long after sets have become ready they have been updated, by a temporary updater or by the usual ones.
fn update_delay(c: PlanContext<'_>, is_boosted: bool) -> Duration {
    if is_boosted { FIRST_UPDATE + BOOST_TICK } else { FIRST_UPDATE.max(2 * slowest_interval(&c.group.updaters)) }
}

/// How long after the sets of new producers have become ready they have been updated. Where the usual updaters are slow,
/// new producers get a temporary one.
pub(super) fn first_update_delay(c: PlanContext<'_>) -> Duration {
    update_delay(c, slowest_interval(&c.group.updaters) > SLOW_INTERVAL)
}

/// Takes note of the producers whose sets the levels above fetch quickly from now on. If such a producer moves again, it is
/// stopped later: no moment is far from the ticks of a temporary updater.
pub(super) fn note_boosts(state: &mut GroupState, now: Now, moved: &[(MovePhase, Moving)]) {
    state.boosted.retain(|_, until| *until > now.mono);
    let reached_anew = moved.iter().filter(|(phase, _)| *phase != MovePhase::Starting);
    let producers = reached_anew.flat_map(|(_, moving)| &moving.producers);
    state.boosted.extend(producers.map(|producer| (producer.clone(), now.mono + BOOSTED_ABOVE)));
}

fn judge(state: &GroupState, c: PlanContext<'_>, (producer, from): &(Name, Name), handover: &Handover) -> Verdict {
    let Some(source) = c.views.running(from, producer) else { return Verdict::Gone };
    if handover.is_stopping {
        return Verdict::Stopping;
    }
    if source.is_idle && !handover.is_planned {
        // It only stood by here. Were it fetched until it goes, its sets would appear to the level above and vanish.
        return Verdict::Stop;
    }
    let give_up_at = handover.since + PATIENCE;
    // The view of the producer is older than the hand-over, because cheap questions do not tell that sets have become
    // ready. The aggregator is being asked.
    if source.seen_at < Some(handover.since) {
        return Verdict::Wait(give_up_at);
    }
    if !source.state().is_ready() {
        // Nothing is collected here, so there is nothing to lose.
        return Verdict::Stop;
    }
    let successors = state.successors(c.group, producer);
    let ready = |(unit, owner): &(&Name, &Name)| taken_over_since(c, unit, owner, (from, source), handover.since);
    let all_ready = successors.iter().map(ready).try_fold(MonoTime::ORIGIN, |latest, since| Some(since?.max(latest)));
    let are_heard = || successors.iter().all(|(_, owner)| is_connected_above(c, owner));
    match all_ready.filter(|_| !successors.is_empty() && are_heard()) {
        Some(ready_at) => {
            // Sets that an aggregator has kept over an outage of its own are doubted like new connections.
            let since = if handover.is_planned { ready_at.max(handover.since) } else { ready_at };
            let quick = since + update_delay(c, true);
            let is_quick = handover.is_boosted && quick <= handover.since + BOOSTED;
            let updated = if is_quick { quick } else { since + update_delay(c, false) };
            let boosted_until = state.boosted.get(producer).copied().unwrap_or_default();
            let earliest = updated.max(boosted_until).max(c.now.mono);
            let both_since = ready_at.max(source.ready_since);
            let loses_sets = || c.now.mono < give_up_at && loses_sets_above(c, producer, from, both_since);
            match c.disconnections.get(from) {
                Some(Disconnection { is_complete: false, until, .. }) => return Verdict::Wait(*until),
                Some(_) if earliest <= c.now.mono && !loses_sets() => return Verdict::Stop,
                _ => {}
            }
            let wall = c.now.wall + (earliest - c.now.mono);
            let stop_at = earliest + until_best_handover(wall, &c.schedule.ticks_affecting(&c.site.relations, from));
            match stop_at <= c.now.mono {
                true if loses_sets() => Verdict::Release,
                true => Verdict::Stop,
                false => Verdict::Wait(stop_at),
            }
        }
        // A producer that has been cut into shares is not made whole again, so its hand-over is never abandoned.
        None if c.now.mono >= give_up_at && !is_cut(c.group, producer) => Verdict::Abandon,
        None => Verdict::Wait(give_up_at.max(c.now.mono + Duration::from_micros(1))),
    }
}

/// Whether the level above is known to be connected to an aggregator. After a restart of the aggregator it connects again
/// when the reconnect interval of the producer has passed. Before that, it would miss what is handed over.
fn is_connected_above(c: PlanContext<'_>, aggregator: &Name) -> bool {
    collectors(c.site, aggregator).all(|(above, producer)| {
        !c.replaced.contains(aggregator)
            && !c.views.is_starting(above, producer)
            && c.views.running(above, producer).is_none_or(|found| found.state() != CollectionState::Connecting)
    })
}

/// Whether the level above may have looked the sets of a producer up on its former owner and on the new one at the same
/// time. It would lose them for good when the former one gives them up ([`crate::ldmsd::operations::moving`]).
fn loses_sets_above(c: PlanContext<'_>, producer: &Name, from: &Name, both_since: MonoTime) -> bool {
    let observed = |daemon: &Name, producer: &Name| c.views.observed(daemon)?.producers.get(producer);
    let Some(given_up) = observed(from, producer) else { return false };
    collectors(c.site, from).any(|(above, collected)| {
        let Some(found) = c.views.running(above, collected).filter(|found| !found.is_idle) else { return false };
        let updaters = c.site.group_of(above).map_or(&[][..], |group| &group.updaters);
        let looked_up = found.connection_since.unwrap_or_default() + slowest_interval(updaters) + KNOWN_WITHIN;
        if found.is_connected && looked_up <= both_since {
            return false;
        }
        let fetched = observed(above, collected).into_iter().flat_map(ObservedProducer::ready_sets);
        let fetched: HashSet<&str> = fetched.collect();
        !given_up.ready_sets().all(|set| fetched.contains(set))
    })
}

/// Since when a producer has had as many ready sets on its new owner as on the former one; `None` if it does not have
/// them. What the new owner told before the hand-over does not count: it may have been stopping the producer then.
fn taken_over_since(
    c: PlanContext<'_>,
    unit: &Name,
    owner: &Name,
    (from, source): (&Name, &ProducerView),
    handed_over_at: MonoTime,
) -> Option<MonoTime> {
    let found = c.views.running(owner, unit).filter(|found| found.seen_at >= Some(handed_over_at))?;
    match c.share(unit) {
        // A daemon has each set only once, so a share can only connect while its whole producer runs on the same
        // aggregator. If the whole producer runs on several aggregators, it is stopped on one after the other.
        Some(share) if owner == from || (owner < from && c.views.running(owner, &share.of).is_some()) => {
            (found.offered > 0).then_some(MonoTime::ORIGIN)
        }
        Some(_) => (found.ready >= load_of(c, [unit]).sets).then_some(found.ready_since),
        None => (found.ready >= source.ready).then_some(found.ready_since),
    }
}
