//! Follows the producers of a failed aggregator until their new owners collect them, and reports the result.

mod retry;

use std::collections::BTreeMap;
use std::time::Duration;

use super::assignments::Assignments;
use super::readiness::should_deliver;
use super::state::GroupState;
use super::unused_producers::{arrives_by_other_path, is_certainly_matched};
use crate::config::model::Coverage;
use crate::controller::facts::update_schedule::move_timeout;
use crate::controller::facts::view::ProducerView;
use crate::controller::facts::workload::move_work;
use crate::controller::group::plan::{CompletedTakeover, PlanContext, PlanOutcome};
use crate::ldmsd::observation::{Observation, ObservedProducer, ProducerState};
use crate::ldmsd::timing::{SETTLING_TIME, TICK_TIME};
use crate::placement::Candidate;
use crate::report::ClusterEvent;
use crate::report::catalog::events::failover::FailoverIncomplete;
use crate::util::{MonoTime, Name, NameSet};

/// The producers that are still not being collected this long after a failure are reported. Long intervals
/// extend it.
const TAKEOVER_TIMEOUT: Duration = Duration::from_mins(1);

/// The takeovers in progress in one group, oldest first.
#[derive(Debug, Default)]
pub(super) struct Takeovers(Vec<Takeover>);

/// The producers that one failed aggregator was delivering. The others may be impossible to collect anywhere.
#[derive(Debug)]
struct Takeover {
    aggregator: Name,
    failed_at: MonoTime,
    owed: BTreeMap<Name, Owed>,
    /// This maestro instance has not seen what the aggregator was delivering, so `owed` follows from the configuration.
    is_presumed: bool,
    /// When a producer last became ready or got another owner. A large takeover may take long while it makes progress.
    last_progress: MonoTime,
    retries: u32,
    /// [`TAKEOVER_TIMEOUT`] after the failure, or after an owner has come back if that is later.
    awaited_until: MonoTime,
    /// [`TAKEOVER_TIMEOUT`] has passed since the failure, and that has been reported.
    is_overdue: bool,
    /// Each pending producer has been reported, and has an owner that is up. Another maestro instance could do no more.
    is_settled: bool,
}

#[derive(Debug)]
enum Owed {
    Pending {
        /// The producer's owner at the last plan.
        owner: Name,
        /// The owners that have failed to collect the producer. It includes `owner` once no other is left to try.
        tried: Vec<Name>,
    },
    /// When the sets became ready on the new owner, plus their wait for a regular tick.
    Ready(MonoTime),
}

#[derive(PartialEq, Eq)]
enum Progress {
    Ongoing,
    Complete,
}

impl Takeovers {
    /// Starts to follow the producers of a failed aggregator. Call this before they get new owners.
    pub(super) fn begin(&mut self, state: &GroupState, context: PlanContext<'_>, aggregator: &Name) {
        let is_stored = |(producer, owner): &(&Name, &Name)| {
            context.site.relations.collected_by(aggregator).is_empty()
                && context.views.running(owner, producer).is_some_and(|view| view.flow.age.is_some())
        };
        let leaving = state
            .pending_handovers(context.group, aggregator)
            .filter(|moving| !is_stored(moving))
            .map(|(producer, _)| producer);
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
            others.any(|takeover| matches!(takeover.owed.get(producer), Some(Owed::Pending { .. })))
        };
        let is_owed = |producer: &&Name| was_delivered(context, aggregator, producer) && !is_still_pending(producer);
        let pending =
            |producer: &Name| (producer.clone(), Owed::Pending { owner: aggregator.clone(), tried: Vec::new() });
        let mut owed: BTreeMap<Name, Owed> = producers.into_iter().filter(is_owed).map(pending).collect();
        // If an aggregator fails again before it delivers, the takeover from its first failure continues.
        if owed.is_empty() {
            return;
        }
        for earlier in self.0.extract_if(.., |takeover| takeover.aggregator == *aggregator) {
            owed.extend(earlier.pending().map(|(producer, _)| pending(producer)));
        }
        self.0.push(Takeover {
            aggregator: aggregator.clone(),
            failed_at: context.now.mono,
            owed,
            is_presumed: report_before_failure(context, aggregator).is_none(),
            last_progress: context.now.mono,
            retries: 0,
            awaited_until: context.now.mono + TAKEOVER_TIMEOUT,
            is_settled: false,
            is_overdue: false,
        });
    }

    /// Records the producers that are collected again, and gives those that their new owners fail to collect to others.
    pub(super) fn retry(
        &mut self,
        state: &mut GroupState,
        context: PlanContext<'_>,
        candidates: &[Candidate],
        outcome: &mut PlanOutcome,
    ) {
        for takeover in &mut self.0 {
            takeover.record_progress(state, context, outcome);
            takeover.retry(candidates, state, context, outcome);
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
            |takeover: &&Takeover| context.now.mono < takeover.awaited_until || takeover.may_retry(context);
        for producer in self.0.iter().filter(is_awaited).flat_map(|takeover| takeover.owed.keys()) {
            if let Some(assignment) = state.owners().get(producer).and_then(|owner| assignments.get_mut(owner)) {
                assignment.awaited.insert(producer.clone());
            }
        }
    }

    /// Returns whether a takeover is trying the members in turn for a producer, or has done so.
    pub(super) fn retries(&self, producer: &Name, context: PlanContext<'_>) -> bool {
        self.0.iter().any(|takeover| {
            let Some(Owed::Pending { owner, tried }) = takeover.owed.get(producer) else { return false };
            // A takeover that has given up does not try a member that has come back since.
            let has_missed_member = tried.contains(owner)
                && context.up().any(|(member, _)| !tried.contains(member) && !context.drains.is_drained(member));
            !has_missed_member && (!tried.is_empty() || takeover.may_retry(context))
        })
    }

    /// Like [`Self::retries`], but only until the takeover has given up.
    pub(super) fn is_trying(&self, producer: &Name, context: PlanContext<'_>) -> bool {
        self.0.iter().any(|takeover| {
            matches!(takeover.owed.get(producer), Some(Owed::Pending { owner, tried }) if !tried.contains(owner))
                && takeover.may_retry(context)
        })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn is_ongoing(&self, aggregator: &Name) -> bool {
        self.0.iter().any(|takeover| takeover.aggregator == *aggregator)
    }

    /// Returns whether the takeover from an aggregator still needs a maestro instance to act, or to report.
    pub(super) fn is_open(&self, aggregator: &Name) -> bool {
        self.0.iter().any(|takeover| takeover.aggregator == *aggregator && !takeover.is_settled)
    }

    /// Returns when a producer's previous owner failed, if that takeover is still in progress.
    pub(super) fn failed_at(&self, producer: &Name) -> Option<MonoTime> {
        self.0.iter().filter(|takeover| takeover.owed.contains_key(producer)).map(|takeover| takeover.failed_at).max()
    }
}

impl Takeover {
    /// Returns the producers that are not collected yet, each with its owner.
    fn pending(&self) -> impl Iterator<Item = (&Name, &Name)> {
        self.owed.iter().filter_map(|(producer, owed)| match owed {
            Owed::Pending { owner, .. } => Some((producer, owner)),
            Owed::Ready(_) => None,
        })
    }

    /// Marks the producers that their owners collect, and forgets those that have been removed or cannot deliver.
    fn record_progress(&mut self, state: &GroupState, context: PlanContext<'_>, outcome: &mut PlanOutcome) {
        let now = context.now.mono;
        let updaters: Vec<_> = context.group.updaters.iter().map(Coverage::of).collect();
        let mut all = std::mem::take(&mut self.owed);
        all.retain(|producer, owed| {
            let Some(owner) = state.owners().get(producer).filter(|_| !context.is_down(producer)) else { return false };
            let Owed::Pending { owner: previous, .. } = owed else { return true };
            if std::mem::replace(previous, owner.clone()) != *owner {
                self.last_progress = now;
            }
            let Some(aggregator) = context.views.up(owner) else { return true };
            // An owner that maestro could not reach has got its commands only on its new connection.
            self.last_progress = self.last_progress.max(aggregator.since.unwrap_or_default());
            let Some(view) = context.views.running(owner, producer).filter(|view| view.state().is_ready()) else {
                return should_deliver(context, producer)
                    && !has_nothing_to_deliver(context, &updaters, owner, producer);
            };
            self.last_progress = now;
            // The other sets of a large producer may still be being looked up, or may never be.
            let own_sets = context.share(producer).map_or(view.offered, |share| share.sets.len());
            let lookups = move_work(own_sets.saturating_sub(view.ready));
            if lookups > TICK_TIME && now < view.ready_since + lookups {
                outcome.requeue_by(view.ready_since + lookups);
            } else {
                *owed = Owed::Ready(self.ready_at(context, owner, producer, view));
            }
            true
        });
        self.owed = all;
    }

    fn poll(&mut self, state: &GroupState, context: PlanContext<'_>, outcome: &mut PlanOutcome) -> Progress {
        let now = context.now.mono;
        let lookups = self.pending().map(|(producer, owner)| context.first_lookup_after(owner, producer));
        let timeout = move_timeout(
            lookups.fold(context.schedule.handover_interval(context.name), Duration::max),
            TAKEOVER_TIMEOUT,
        );
        let returns = self.pending().filter_map(|(_, owner)| context.views.up(owner)?.since);
        self.awaited_until = self.awaited_until.max(returns.fold(self.failed_at, MonoTime::max) + timeout);

        let missing: NameSet = self.pending().map(|(producer, _)| producer.clone()).collect();
        let becomes_overdue = !missing.is_empty() && now >= self.failed_at + timeout && !self.is_overdue;
        if becomes_overdue {
            self.is_overdue = true;
            outcome.events.push(self.overdue_event(state, context, missing, now - self.failed_at));
        }
        self.is_settled = now >= self.awaited_until && self.pending().all(|(_, owner)| context.views.is_up(owner));
        if self.is_settled && !self.may_retry(context) {
            // A daemon that nobody sees may be off, and then loses nothing. The loss of the others counts when it ends.
            self.owed.retain(|producer, owed| matches!(owed, Owed::Ready(_)) || context.source(producer).is_some());
        }
        let is_complete = self.pending().next().is_none();
        let ready = self.owed.iter().filter_map(|(producer, owed)| match owed {
            Owed::Ready(time) => Some((producer.clone(), *time)),
            Owed::Pending { .. } => None,
        });
        let ready_at: BTreeMap<Name, MonoTime> = ready.collect();
        // The loss of the producers that have arrived does not wait for those that may never do so.
        if !ready_at.is_empty() && (is_complete || becomes_overdue || now >= self.awaited_until) {
            self.owed.retain(|producer, _| !ready_at.contains_key(producer));
            outcome.taken_over.push(CompletedTakeover {
                aggregator: self.aggregator.clone(),
                failed_at: self.failed_at,
                may_have_worked: self.resumed_at(context).is_some()
                    && !self.has_stood_still(context)
                    && ready_at.keys().all(|producer| state.owners().get(producer) == Some(&self.aggregator)),
                has_resumed: self.resumed_at(context).is_some(),
                ready_at,
                is_complete,
            });
        }
        if is_complete {
            return Progress::Complete;
        }
        let deadlines = [self.failed_at + timeout, self.awaited_until];
        outcome.requeue_by(deadlines.into_iter().find(|deadline| *deadline > context.now.mono));

        Progress::Ongoing
    }

    /// Returns when the sets of a producer became ready on its owner, plus their wait for a regular tick.
    fn ready_at(&self, context: PlanContext<'_>, owner: &Name, producer: &Name, view: &ProducerView) -> MonoTime {
        let is_boosted = view.boosted_until > Some(self.failed_at)
            || context.first_fetch_start(owner, producer).is_some()
            || context.views.awaits_batch(owner, producer);
        if let Some(resumed_at) = self.resumed_at(context).filter(|_| *owner == self.aggregator) {
            // A process that has stood still catches up with its ticks at once.
            resumed_at - SETTLING_TIME
        } else if is_boosted {
            view.ready_since
        } else {
            view.ready_since + context.first_lookup_after(owner, producer).saturating_sub(SETTLING_TIME)
        }
    }

    /// An aggregator that ignores a new connection does no work, unless a slow store takes all its time.
    fn has_stood_still(&self, context: PlanContext<'_>) -> bool {
        let view = context.views.of(&self.aggregator);
        context.group.stores.is_empty()
            && view.is_none_or(|view| view.responsiveness.stood_still_at >= Some(self.failed_at))
    }

    /// Returns when the failed aggregator responded again, if it is still the same process.
    fn resumed_at(&self, context: PlanContext<'_>) -> Option<MonoTime> {
        context.views.up(&self.aggregator)?.responsiveness.recovered_at.filter(|time| *time >= self.failed_at)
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
            producers: self.owed.len(),
            missing,
            paused,
            owners,
            elapsed,
        }
        .into()
    }
}

/// Returns whether a producer is connected to its new owner, and has no metric set that the updaters would pull from it.
fn has_nothing_to_deliver(
    context: PlanContext<'_>,
    updaters: &[Option<Coverage>],
    owner: &Name,
    producer: &Name,
) -> bool {
    let Some(view) = context.views.running(owner, producer).filter(|view| view.is_connected) else { return false };
    if view.offered > 0 {
        if is_certainly_matched(context, updaters, owner, producer) {
            let is_ready =
                |other: &Name| context.views.running(owner, other).is_some_and(|view| view.state().is_ready());
            return arrives_by_other_path(context, is_ready, updaters, owner, producer);
        }
        // What only the daemon can evaluate shows at the ticks of its updaters.
        let lookups = context.intervals().all_arrived_after() + SETTLING_TIME + move_work(view.offered);
        return !context.is_matched_by_updater(updaters, owner, producer)
            || view.seen_at >= view.connection_since.map(|time| time + lookups);
    }
    let is_configured = context.source(producer).is_some_and(|view| view.source.is_configured);
    let report = context.daemon_of(producer).and_then(|daemon| context.views.report(daemon));
    context.may_be_idle(producer)
        || (is_configured
            && context.is_sampler(producer)
            && report.is_some_and(|report| report.profile.sets.is_empty()))
}

fn report_before_failure<'a>(context: PlanContext<'a>, failed: &Name) -> Option<&'a Observation> {
    context.views.observed(failed).filter(|observed| !observed.producers.is_empty() && !context.views.is_up(failed))
}

/// Returns whether a failed aggregator was delivering a producer, or may have been.
fn was_delivered(context: PlanContext<'_>, failed: &Name, producer: &Name) -> bool {
    let Some(daemon) = context.daemon_of(producer) else { return false };
    let Some(observed) = report_before_failure(context, failed) else {
        // A sampler is usually drained because it is off.
        let is_retired = context.drains.commanded_drain(daemon).is_some() && !context.views.is_up(daemon);
        return should_deliver(context, producer) && !is_retired;
    };
    // An aggregator without sets may take some over during the outage.
    let is_aggregator = context.site.relations.group_of(daemon).is_some();
    let delivers = |found: &ObservedProducer| {
        found.ready_sets().next().is_some() || (is_aggregator && found.state == ProducerState::Connected)
    };
    observed.producers.get(producer).is_some_and(delivers)
}
