//! Tries other aggregators for the producers that their new owner fails to collect after a failover.
//!
//! Only the owner's own view counts, so a fault downstream never moves a producer. Each aggregator is tried once. If
//! all of them fail, the fault is probably the producer's, and it stays where it is.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::reach::can_connect;
use super::state::{Cause, GroupState, HandoverKey, Moves};
use crate::config::model::Coverage;
use crate::controller::facts::view::CollectionState;
use crate::controller::group::plan::{MovePhase, PlanContext, PlanOutcome};
use crate::placement::Candidate;
use crate::report::Moving;
use crate::report::catalog::events::failover::{FailoverRetried, Stall};
use crate::util::{ExponentialBackoff, MonoTime, Name};

/// How long each owner in turn may take to connect, counted from when a producer of the takeover last became ready or
/// got another owner.
const BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: Duration::from_secs(5), max: Duration::from_secs(300) };
/// The additional time for starting a producer or looking up its sets, beyond one update interval.
const STALLED_LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);
/// How long balancing avoids an aggregator that has failed to collect a producer.
const AVOID_DURATION: Duration = Duration::from_secs(300);

/// The attempts to find a working owner for each producer of one failed aggregator.
#[derive(Debug)]
pub(super) struct Attempts {
    failed: Name,
    /// The producers that the failed aggregator was collecting, and no other has collected since. The rest may be
    /// impossible to collect anywhere.
    pending: BTreeMap<Name, Attempt>,
    /// When a producer last became ready or got another owner. A large takeover may take long while it makes progress.
    last_progress: MonoTime,
    retries: u32,
}

#[derive(Debug)]
struct Attempt {
    /// The producer's owner at the last plan.
    owner: Name,
    /// The previous owners that have failed to collect the producer.
    tried: Vec<Name>,
}

impl Attempts {
    pub(super) fn new(failed: &Name, producers: &BTreeSet<Name>, context: PlanContext<'_>) -> Attempts {
        let observed = context.views.observed(failed);
        let was_never_seen =
            observed.is_some_and(|observed| observed.producers.is_empty()) && !context.views.is_up(failed);
        let had_sets = |producer: &&Name| {
            let found = observed.and_then(|observed| observed.producers.get(*producer));
            was_never_seen || found.is_some_and(|found| found.ready_sets().next().is_some())
        };
        let attempt = |producer: &Name| (producer.clone(), Attempt { owner: failed.clone(), tried: Vec::new() });
        let pending = producers.iter().filter(had_sets).map(attempt).collect();
        Attempts { failed: failed.clone(), pending, last_progress: context.now.mono, retries: 0 }
    }

    /// Gives the producers that are not collected by their deadline to other owners. `expected` lists the producers for
    /// which the takeover still waits.
    pub(super) fn poll(
        &mut self,
        expected: &BTreeSet<Name>,
        candidates: &[Candidate],
        state: &mut GroupState,
        context: PlanContext<'_>,
        outcome: &mut PlanOutcome,
    ) {
        let now = context.now.mono;
        self.record_progress(expected, state, context);
        if now >= self.deadline() && !self.pending.is_empty() {
            for (stall, moves) in self.reassign_stalled(candidates, state, context) {
                moves.into_grouped().for_each(|moving| self.report(moving, stall, context, outcome));
            }
        }
        if !self.pending.is_empty() {
            let deadlines = [self.deadline(), lookup_deadline(self.deadline(), context)];
            outcome.requeue_by(deadlines.into_iter().find(|deadline| *deadline > now));
        }
    }

    pub(super) fn is_pending(&self, producer: &Name) -> bool {
        self.pending.contains_key(producer)
    }

    /// Returns whether a producer may yet be given to another owner, so that its progress must be watched.
    pub(super) fn may_retry(&self, context: PlanContext<'_>) -> bool {
        let last_report = lookup_deadline(self.deadline(), context) + STALLED_LOOKUP_TIMEOUT;
        !self.pending.is_empty() && context.now.mono <= last_report
    }

    /// Returns by when the owners must have connected to the pending producers.
    fn deadline(&self) -> MonoTime {
        self.last_progress + BACKOFF.delay(self.retries + 1)
    }

    fn record_progress(&mut self, expected: &BTreeSet<Name>, state: &GroupState, context: PlanContext<'_>) {
        let updaters = LazyCell::new(|| context.group.updaters.iter().map(Coverage::of).collect::<Vec<_>>());
        self.pending.retain(|producer, attempt| {
            let Some(owner) = state.owners().get(producer) else { return false };
            // A new configuration may have left the producer without a set to fetch.
            let is_ready = context.views.running(owner, producer).is_some_and(|view| {
                view.state().is_ready()
                    || (view.offered > 0 && !context.is_matched_by_updater(&updaters, owner, producer))
            });
            if is_ready || *owner != attempt.owner {
                self.last_progress = context.now.mono;
                attempt.owner.clone_from(owner);
            }
            // An owner that maestro could not reach has got its commands only on its new connection.
            let connected_at = context.views.up(owner).and_then(|view| view.since);
            self.last_progress = self.last_progress.max(connected_at.unwrap_or_default());
            !is_ready && expected.contains(producer)
        });
    }

    /// Changes the owners of the stalled producers, and gives up those for which no aggregator is left to try.
    fn reassign_stalled(
        &mut self,
        candidates: &[Candidate],
        state: &mut GroupState,
        context: PlanContext<'_>,
    ) -> BTreeMap<Stall, Moves> {
        let deadline = self.deadline();
        let mut loads: BTreeMap<Name, usize> = BTreeMap::new();
        for owner in state.owners().values() {
            *loads.entry(owner.clone()).or_default() += 1;
        }
        let mut moves: BTreeMap<Stall, Moves> = BTreeMap::new();
        self.pending.retain(|producer, attempt| {
            let from = attempt.owner.clone();
            let Some(stall) = find_stall(producer, &from, deadline, context) else { return true };
            attempt.tried.push(from.clone());
            let Some(to) = next_owner(producer, &attempt.tried, candidates, &loads, state, context) else {
                state.avoided.retain(|aggregator, _| !attempt.tried.contains(aggregator));
                return false;
            };
            *loads.entry(to.clone()).or_default() += 1;
            state.avoided.insert(from.clone(), context.now.mono + AVOID_DURATION);
            state.begin_handover(HandoverKey::new(producer, &from), to, Cause::Leftover, context.now.mono);
            attempt.owner.clone_from(to);
            moves.entry(stall).or_default().add(&from, to, producer);
            true
        });
        if !moves.is_empty() {
            self.retries += 1;
            self.last_progress = context.now.mono;
        }
        moves
    }

    /// Adds the event for a retry, and the move that needs boosts, to `outcome`.
    fn report(&self, moving: Moving, stall: Stall, context: PlanContext<'_>, outcome: &mut PlanOutcome) {
        // The failed aggregator's last report names the sets that need a boost.
        outcome.moved.push((MovePhase::Lost, Moving { from: self.failed.clone(), ..moving.clone() }));
        let uses_munge = moving.producers.iter().any(|producer| context.source_uses_munge(producer));
        outcome.events.push(FailoverRetried { group: context.name.clone(), moving, stall, uses_munge }.into());
    }
}

/// Returns by when a producer must have ready sets, if it had to connect by `deadline`.
fn lookup_deadline(deadline: MonoTime, context: PlanContext<'_>) -> MonoTime {
    deadline + context.intervals().all_arrived_after() + STALLED_LOOKUP_TIMEOUT
}

/// Returns how `owner` fails to collect a producer that it should have been connected to by `deadline`. Returns `None`
/// if it still has time, or is not to blame.
fn find_stall(producer: &Name, owner: &Name, deadline: MonoTime, context: PlanContext<'_>) -> Option<Stall> {
    let source = context.group.producers.get(producer);
    if !context.views.is_up(owner) || source.is_some_and(|source| !context.views.may_be_up(&source.daemon)) {
        return None;
    }
    let lookup_deadline = lookup_deadline(deadline, context);
    let Some(view) = context.views.running(owner, producer) else {
        let stall = if context.drains.is_paused(owner) { Stall::Paused } else { Stall::NotStarted };
        return (context.now.mono >= lookup_deadline).then_some(stall);
    };
    let has_lasted = |until: MonoTime| view.seen_at >= Some(until);
    match view.state() {
        CollectionState::Connecting if has_lasted(deadline) => Some(Stall::NotConnected),
        CollectionState::NotReady | CollectionState::StandsBy if has_lasted(lookup_deadline) => Some(Stall::NoLookup),
        _ => None,
    }
}

/// Returns the best aggregator for a producer that has not been `tried`: the most ready, then one that has not failed
/// with other producers, then the least loaded.
fn next_owner<'c>(
    producer: &Name,
    tried: &[Name],
    candidates: &'c [Candidate],
    loads: &BTreeMap<Name, usize>,
    state: &GroupState,
    context: PlanContext<'_>,
) -> Option<&'c Name> {
    let untried = candidates.iter().filter(|each| !tried.contains(&each.name) && each.readiness().is_available());
    let rank = |each: &&Candidate| (each.readiness(), state.avoided.contains_key(&each.name), loads.get(&each.name));
    let has_memory =
        |each: &&Candidate| each.most_producers.is_none_or(|most| loads.get(&each.name) < Some(&(most as usize)));
    untried
        .filter(has_memory)
        .filter(|each| can_connect(context, &each.name, producer))
        .min_by_key(rank)
        .map(|each| &each.name)
}
