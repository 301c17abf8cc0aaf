//! Follows the producers of a failed aggregator until their new owners collect them, and reports the result.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::assignments::Assignments;
use super::readiness::should_deliver;
use super::state::GroupState;
use super::takeover_retry::Attempts;
use crate::config::model::Coverage;
use crate::controller::facts::update_schedule::move_timeout;
use crate::controller::facts::view::ProducerView;
use crate::controller::facts::workload::move_work;
use crate::controller::group::plan::{CompletedTakeover, PlanContext, PlanOutcome};
use crate::ldmsd::timing::{SETTLING_TIME, TICK_TIME};
use crate::placement::Candidate;
use crate::report::ClusterEvent;
use crate::report::catalog::events::failover::FailoverIncomplete;
use crate::util::{MonoTime, Name, NameSet};

/// The producers that are still not being collected this long after a failure are reported. Long intervals
/// extend it.
const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(60);

/// The takeovers in progress in one group, oldest first.
#[derive(Debug, Default)]
pub(super) struct Takeovers(Vec<Takeover>);

/// The producers of one failed aggregator.
#[derive(Debug)]
struct Takeover {
    aggregator: Name,
    failed_at: MonoTime,
    producers: BTreeSet<Name>,
    attempts: Attempts,
    /// [`TAKEOVER_TIMEOUT`] after the failure, or after an owner has come back if that is later.
    awaited_until: MonoTime,
    /// [`TAKEOVER_TIMEOUT`] has passed since the failure, and that has been reported.
    is_overdue: bool,
}

#[derive(PartialEq, Eq)]
enum Progress {
    Ongoing,
    Complete,
}

impl Takeovers {
    /// Starts to follow the producers of a failed aggregator. Call this before they get new owners.
    pub(super) fn begin(&mut self, state: &GroupState, context: PlanContext<'_>, aggregator: &Name) {
        let leaving = state.pending_handovers(context.group, aggregator).map(|(producer, _)| producer);
        self.follow(context, aggregator, state.owned_by(aggregator).chain(leaving));
    }

    /// Starts to follow some producers that a failed aggregator has lost.
    pub(super) fn follow<'p>(
        &mut self,
        context: PlanContext<'_>,
        aggregator: &Name,
        producers: impl IntoIterator<Item = &'p Name>,
    ) {
        // A producer that has not been collected since an earlier failure stays with that takeover.
        let is_still_pending = |producer: &Name| {
            let mut others = self.0.iter().filter(|takeover| takeover.aggregator != *aggregator);
            others.any(|takeover| takeover.attempts.is_pending(producer))
        };
        let is_expected = |producer: &&Name| should_deliver(context, producer) && !is_still_pending(producer);
        let producers: BTreeSet<Name> = producers.into_iter().filter(is_expected).cloned().collect();
        // If an aggregator fails again before it has producers, the takeover from its first failure continues.
        if producers.is_empty() {
            return;
        }
        self.0.retain(|takeover| takeover.aggregator != *aggregator);
        self.0.push(Takeover {
            aggregator: aggregator.clone(),
            failed_at: context.now.mono,
            attempts: Attempts::new(aggregator, &producers, context),
            producers,
            awaited_until: context.now.mono + timeout(context),
            is_overdue: false,
        });
    }

    /// Gives the producers that their new owners fail to collect to other aggregators.
    pub(super) fn retry(
        &mut self,
        state: &mut GroupState,
        context: PlanContext<'_>,
        candidates: &[Candidate],
        outcome: &mut PlanOutcome,
    ) {
        for Takeover { producers, attempts, .. } in &mut self.0 {
            attempts.poll(producers, candidates, state, context, outcome);
        }
    }

    /// Reports the takeovers that have completed or exceeded [`TAKEOVER_TIMEOUT`], and forgets the completed ones.
    pub(super) fn poll(&mut self, state: &GroupState, context: PlanContext<'_>, outcome: &mut PlanOutcome) {
        self.0.retain_mut(|takeover| takeover.poll(state, context, outcome) == Progress::Ongoing);
    }

    /// Marks the producers as awaited on their new owners, which are then queried about them. The list stays the same
    /// until all are ready, because each change of an assignment causes another query.
    pub(super) fn add_awaited_producers(
        &self,
        state: &GroupState,
        context: PlanContext<'_>,
        assignments: &mut Assignments,
    ) {
        let is_awaited =
            |takeover: &&Takeover| context.now.mono < takeover.awaited_until || takeover.attempts.may_retry(context);
        for producer in self.0.iter().filter(is_awaited).flat_map(|takeover| &takeover.producers) {
            if let Some(assignment) = state.owners().get(producer).and_then(|owner| assignments.get_mut(owner)) {
                assignment.awaited.insert(producer.clone());
            }
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn is_ongoing(&self, aggregator: &Name) -> bool {
        self.0.iter().any(|takeover| takeover.aggregator == *aggregator)
    }

    /// Returns when a producer's previous owner failed, if that takeover is still in progress.
    pub(super) fn failed_at(&self, producer: &Name) -> Option<MonoTime> {
        self.0.iter().filter(|takeover| takeover.producers.contains(producer)).map(|takeover| takeover.failed_at).max()
    }
}

impl Takeover {
    fn poll(&mut self, state: &GroupState, context: PlanContext<'_>, outcome: &mut PlanOutcome) -> Progress {
        self.retain_expected(state, context);
        if self.producers.is_empty() {
            return Progress::Complete;
        }
        let mut ready_at = BTreeMap::new();
        let mut missing = NameSet::default();
        let updaters: Vec<_> = context.group.updaters.iter().map(Coverage::of).collect();
        for producer in &self.producers {
            let view = state.owners().get(producer).and_then(|owner| context.views.running(owner, producer));
            if let Some((owner, view)) = state.owners().get(producer).zip(view.filter(|view| view.state().is_ready())) {
                // The other sets of a large producer may still be being looked up, or may never be.
                let own_sets = context.share(producer).map_or(view.offered, |share| share.sets.len());
                let lookups = move_work(own_sets.saturating_sub(view.ready));
                if lookups > TICK_TIME && context.now.mono < view.ready_since + lookups {
                    outcome.requeue_by(view.ready_since + lookups);
                    missing.insert(producer.clone());
                } else {
                    ready_at.insert(producer.clone(), self.ready_at(context, owner, producer, view));
                }
            } else if !has_nothing_to_deliver(state, context, &updaters, producer) {
                missing.insert(producer.clone());
            }
        }
        let elapsed = context.now.mono - self.failed_at;
        let owners = missing.iter().filter_map(|producer| state.owners().get(producer));
        if let Some(returned_at) = owners.filter_map(|owner| context.views.up(owner)?.since).max() {
            self.awaited_until = self.awaited_until.max(returned_at + timeout(context));
        }
        let is_complete = missing.is_empty();
        let becomes_overdue = !is_complete && elapsed >= timeout(context) && !self.is_overdue;
        if becomes_overdue {
            self.is_overdue = true;
            outcome.events.push(self.overdue_event(state, context, missing.clone(), elapsed));
        }
        // The loss of the producers that have arrived does not wait for those that may never do so.
        if !ready_at.is_empty() && (is_complete || becomes_overdue || context.now.mono >= self.awaited_until) {
            self.producers.retain(|producer| !ready_at.contains_key(producer));
            outcome.taken_over.push(CompletedTakeover {
                aggregator: self.aggregator.clone(),
                failed_at: self.failed_at,
                may_have_worked: self.resumed_at(context).is_some()
                    && context
                        .views
                        .of(&self.aggregator)
                        .is_some_and(|view| view.responsiveness.stood_still_at < Some(self.failed_at))
                    && ready_at.keys().all(|producer| state.owners().get(producer) == Some(&self.aggregator)),
                ready_at,
                is_complete,
            });
        }
        if is_complete {
            return Progress::Complete;
        }
        let deadlines = [self.failed_at + timeout(context), self.awaited_until];
        outcome.requeue_by(deadlines.into_iter().find(|deadline| *deadline > context.now.mono));

        Progress::Ongoing
    }

    /// Returns when the sets of a producer became ready on its owner, plus their wait for a regular tick.
    fn ready_at(&self, context: PlanContext<'_>, owner: &Name, producer: &Name, view: &ProducerView) -> MonoTime {
        let is_boosted =
            view.boosted_until > Some(self.failed_at) || context.first_fetch_start(owner, producer).is_some();
        if let Some(resumed_at) = self.resumed_at(context).filter(|_| *owner == self.aggregator) {
            // A process that has stood still catches up with its ticks at once.
            resumed_at - SETTLING_TIME
        } else if is_boosted {
            view.ready_since
        } else {
            view.ready_since + context.first_lookup_after(owner, producer).saturating_sub(SETTLING_TIME)
        }
    }

    /// Returns when the failed aggregator responded again, if it is still the same process.
    fn resumed_at(&self, context: PlanContext<'_>) -> Option<MonoTime> {
        context.views.up(&self.aggregator)?.responsiveness.recovered_at.filter(|time| *time >= self.failed_at)
    }

    /// Stops waiting for the producers that have been removed, or whose daemon cannot deliver.
    fn retain_expected(&mut self, state: &GroupState, context: PlanContext<'_>) {
        self.producers.retain(|producer| {
            state.owners().contains_key(producer) && !context.is_down(producer) && should_deliver(context, producer)
        });
    }

    fn overdue_event(
        &self,
        state: &GroupState,
        context: PlanContext<'_>,
        missing: NameSet,
        elapsed: Duration,
    ) -> ClusterEvent {
        let owners = missing.iter().filter_map(|producer| state.owners().get(producer));
        let owners: NameSet = owners.filter(|owner| context.views.is_up(owner)).cloned().collect();
        let paused = if owners.is_empty() {
            context.paused_among(context.up().map(|(name, _)| name))
        } else {
            context.paused_among(&owners)
        };
        FailoverIncomplete {
            group: context.name.clone(),
            aggregator: self.aggregator.clone(),
            producers: self.producers.len(),
            missing,
            paused,
            owners,
            elapsed,
        }
        .into()
    }
}

/// Returns whether a producer is connected to its new owner, and has no metric set that the updaters would pull.
fn has_nothing_to_deliver(
    state: &GroupState,
    context: PlanContext<'_>,
    updaters: &[Option<Coverage>],
    producer: &Name,
) -> bool {
    let Some(owner) = state.owners().get(producer) else { return false };
    let Some(view) = context.views.running(owner, producer).filter(|view| view.is_connected) else { return false };
    if view.offered > 0 {
        return !context.is_matched_by_updater(updaters, owner, producer);
    }
    let is_configured = context.source(producer).is_some_and(|view| view.source.is_configured);
    let report = context.daemon_of(producer).and_then(|daemon| context.views.report(daemon));
    context.may_be_idle(producer)
        || (is_configured
            && context.is_sampler(producer)
            && report.is_some_and(|report| report.profile.sets.is_empty()))
}

fn timeout(context: PlanContext<'_>) -> Duration {
    move_timeout(context.schedule.all_ticked_after(context.name), TAKEOVER_TIMEOUT)
}
