//! Tries other aggregators for the producers that their new owner fails to collect after a failover.
//!
//! Only the owner's own view counts, so a fault downstream never moves a producer. Each aggregator is tried once. If
//! all of them fail, the fault is probably the producer's, and it stays where it is.
//!
//! An unmanaged daemon that maestro has not seen deliver gets one retry. If that does not connect either, the daemon
//! counts as off, and the takeover no longer owes it.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Owed, Takeover};
use crate::controller::facts::view::CollectionState;
use crate::controller::group::blocked_paths::evidence::Evidence;
use crate::controller::group::plan::{MovePhase, PlanContext, PlanOutcome};
use crate::controller::group::state::{Cause, GroupState, HandoverKey, Moves};
use crate::controller::group::substitutes::Substitutes;
use crate::placement::Candidate;
use crate::report::Moving;
use crate::report::catalog::events::failover::{FailoverRetried, Stall};
use crate::util::{ExponentialBackoff, MonoTime, Name};

/// How long each owner in turn may take to connect, counted from when a producer of the takeover last became ready or
/// got another owner.
const BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: Duration::from_secs(5), max: Duration::from_mins(5) };
/// The additional time for starting a producer or looking up its sets, beyond one update interval.
const STALLED_LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);

impl Takeover {
    /// Gives the producers that are not collected by their deadline to other owners.
    pub(super) fn retry(
        &mut self,
        candidates: &[Candidate],
        state: &mut GroupState,
        context: PlanContext<'_>,
        outcome: &mut PlanOutcome,
    ) {
        let now = context.now.mono;
        if now >= self.deadline() && self.has_untried_owner() {
            for (stall, moves) in self.reassign_stalled(candidates, state, context) {
                moves.into_grouped().for_each(|moving| self.report(moving, stall, context, outcome));
            }
        }
        if self.is_presumed {
            self.owed.retain(|producer, owed| match owed {
                Owed::Pending { owner, tried } => !(tried.contains(owner) && may_be_off(producer, owner, context)),
                Owed::Ready(_) => true,
            });
        }
        if self.has_untried_owner() {
            let deadlines = [
                self.deadline(),
                lookup_deadline(self.deadline(), context.intervals().first_lookup_after(None, [])),
                self.last_report(context),
            ];
            outcome.requeue_by(deadlines.into_iter().find(|deadline| *deadline > now));
        }
    }

    /// Returns whether a producer may yet be given to another owner, so that its progress must be watched.
    pub(super) fn may_retry(&self, context: PlanContext<'_>) -> bool {
        self.has_untried_owner() && context.now.mono < self.last_report(context)
    }

    fn has_untried_owner(&self) -> bool {
        self.owed.values().any(|owed| matches!(owed, Owed::Pending { owner, tried } if !tried.contains(owner)))
    }

    /// Returns by when the owners have reported the result of their slowest lookups.
    fn last_report(&self, context: PlanContext<'_>) -> MonoTime {
        lookup_deadline(self.deadline(), context.intervals().all_arrived_after()) + STALLED_LOOKUP_TIMEOUT
    }

    /// Returns by when the owners must have connected to the pending producers.
    fn deadline(&self) -> MonoTime {
        self.last_progress + BACKOFF.delay(self.retries + 1)
    }

    /// Changes the owners of the stalled producers, and gives up those for which no aggregator is left to try.
    fn reassign_stalled(
        &mut self,
        candidates: &[Candidate],
        state: &mut GroupState,
        context: PlanContext<'_>,
    ) -> BTreeMap<Stall, Moves> {
        let deadline = self.deadline();
        let mut substitutes = Substitutes::of(state);
        let mut moves: BTreeMap<Stall, Moves> = BTreeMap::new();
        for (producer, owed) in &mut self.owed {
            let Owed::Pending { owner, tried } = owed else { continue };
            let from = owner.clone();
            let stall = match find_stall(producer, &from, deadline, context).filter(|_| !tried.contains(&from)) {
                Some(_) if self.is_presumed && may_be_off(producer, &from, context) => Stall::MayBeOff,
                Some(stall) => stall,
                None => continue,
            };
            let may_retry = stall != Stall::MayBeOff || tried.is_empty();
            tried.push(from.clone());
            let untried = candidates.iter().filter(|each| may_retry && !tried.contains(&each.name));
            let Some(to) = substitutes.choose(producer, untried, state, context) else {
                state.failed.acquit(tried);
                continue;
            };
            state.failed.avoid(&from, context.now.mono);
            state.begin_handover(HandoverKey::new(producer, &from), to, Cause::Retry, context.now.mono);
            owner.clone_from(to);
            moves.entry(stall).or_default().add(&from, to, producer);
        }
        if !moves.is_empty() {
            self.retries += 1;
            self.last_progress = context.now.mono;
        }
        moves
    }

    /// Adds the event for a retry, and the move that needs boosts, to `outcome`.
    fn report(&self, moving: Moving, stall: Stall, context: PlanContext<'_>, outcome: &mut PlanOutcome) {
        // The failed aggregator's last report names the sets that need a boost.
        outcome.moved.push((MovePhase::Lost, Moving { from: self.aggregator.clone(), ..moving.clone() }));
        let uses_munge = moving.producers.iter().any(|producer| context.source_uses_munge(producer));
        outcome.events.push(FailoverRetried { group: context.name.clone(), moving, stall, uses_munge }.into());
    }
}

/// Returns by when a producer must have ready sets, if it had to connect by `deadline`.
fn lookup_deadline(deadline: MonoTime, interval: Duration) -> MonoTime {
    deadline + interval + STALLED_LOOKUP_TIMEOUT
}

/// Returns how `owner` fails to collect a producer that it should have been connected to by `deadline`. Returns `None`
/// if it still has time, or is not to blame.
fn find_stall(producer: &Name, owner: &Name, deadline: MonoTime, context: PlanContext<'_>) -> Option<Stall> {
    let source = context.group.producers.get(producer);
    if !context.views.is_up(owner) || source.is_some_and(|source| !context.views.may_be_up(&source.daemon)) {
        return None;
    }
    let lookup_deadline = lookup_deadline(deadline, context.first_lookup_after(owner, producer));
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

/// Returns whether nothing shows that the daemon behind a started producer is running.
fn may_be_off(producer: &Name, owner: &Name, context: PlanContext<'_>) -> bool {
    let connection = context.views.running(owner, producer);
    Evidence::gather(context, context.daemon_of(producer), connection, owner).is_unmanaged_and_unconnected()
}
