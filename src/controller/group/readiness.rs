//! Reports that a group is balanced. The report waits until the metric sets arrive, not only until the aggregators have
//! accepted their commands.

use std::time::Duration;

use super::balancer;
use super::eligibility::Eligibility;
use super::handover_progress::first_update_delay;
use super::state::GroupState;
use crate::controller::facts::view::{CollectionState, DaemonView, ProducerView};
use crate::controller::group::plan::{PlanContext, PlanOutcome};
use crate::ldmsd::timing::{CONNECT_TIME, SETTLING_TIME};
use crate::report::ClusterEvent;
use crate::report::catalog::events::balancing::{AggregatorLoad, GroupBalanced};
use crate::util::{MonoTime, Name, NameSet};

/// If no more producers have become ready for this long, the group is reported as balanced without the rest.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(15);

/// Decides when a group is reported as balanced, once after each change.
#[derive(Debug, Default)]
pub(super) struct Readiness {
    is_reported: bool,
    /// The text of the last report.
    last_line: String,
    /// The progress of the wait for metric sets; `None` unless the group is settled and waiting.
    progress: Option<Progress>,
}

#[derive(Debug, Clone, Copy)]
struct Progress {
    /// The lowest number so far of producers that have yet to become ready.
    pending: usize,
    /// When that number was reached.
    since: MonoTime,
}

impl Readiness {
    pub(super) fn is_reported(&self) -> bool {
        self.is_reported
    }

    /// Records that the group has changed, so that it is reported again when it is next balanced.
    pub(super) fn invalidate(&mut self) {
        self.is_reported = false;
        self.progress = None;
    }

    /// Reports the group as balanced if it has settled and its metric sets arrive. That also completes the return of
    /// the aggregators that are up. `outcome` must already contain the new assignments.
    pub(super) fn poll(
        &mut self,
        state: &mut GroupState,
        eligibility: &Eligibility,
        context: PlanContext<'_>,
        outcome: &mut PlanOutcome,
    ) {
        if self.is_reported || !outcome.assignments.is_empty() || !is_settled(state, eligibility, context) {
            self.progress = None;
            return;
        }
        // A repair delays the report, but does not restart the wait. Those for a node that is off recur for minutes.
        if !changeable(context).all(|(_, view)| view.in_sync) {
            return;
        }
        let delivery = Delivery::of(state, context);
        let slow_tick = slow_boost_delay(context);
        let timeout = PROGRESS_TIMEOUT + context.exact_timing().levels * slow_tick;
        let timeout_at = self.record_progress(delivery.pending, context.now.mono) + timeout;
        let report_at = if delivery.pending > 0 {
            timeout_at.max(delivery.last_started_at + 2 * CONNECT_TIME)
        } else {
            timeout_at.min(delivery.last_ready_at + first_update_delay(context) + slow_tick)
        };
        if context.now.mono < report_at {
            outcome.awaits_sets = true;
            outcome.requeue_by(report_at);
            return;
        }
        self.is_reported = true;
        state.returned.retain(|aggregator| !context.views.is_up(aggregator));
        let Delivery { not_connected, without_sets, .. } = delivery;
        let event =
            GroupBalanced { group: context.name.clone(), loads: loads(state, context), not_connected, without_sets };
        let event = ClusterEvent::from(event);
        let is_repeated = std::mem::replace(&mut self.last_line, event.line()) == self.last_line;
        outcome.events.push(ClusterEvent { is_repeated, ..event });
    }

    /// Records the number of pending producers, and returns when it last reached a new low.
    fn record_progress(&mut self, pending: usize, now: MonoTime) -> MonoTime {
        let progress = match self.progress {
            Some(best) if best.pending <= pending => best,
            _ => Progress { pending, since: now },
        };
        self.progress = Some(progress);
        progress.since
    }
}

/// Returns how much longer than usual a set may wait for the next tick of a boost.
fn slow_boost_delay(context: PlanContext<'_>) -> Duration {
    let boosts = context.up().filter_map(|(name, _)| context.views.boosts(name));
    let longest = boosts.flat_map(|boosts| boosts.running_intervals(context.now.mono)).max();
    longest.unwrap_or_default().saturating_sub(SETTLING_TIME)
}

/// Returns the aggregators that maestro can change.
fn changeable(context: PlanContext<'_>) -> impl Iterator<Item = (&Name, &DaemonView)> {
    context.up().filter(move |(aggregator, view)| view.contact.answers() && !context.drains.is_paused(aggregator))
}

/// Returns whether no producer is moving or about to move.
fn is_settled(state: &GroupState, eligibility: &Eligibility, context: PlanContext<'_>) -> bool {
    let awaits_connection = |aggregator: &Name| {
        context.views.is_up(aggregator)
            && !context.is_connected_downstream(aggregator)
            && state.substitute_owners(aggregator).next().is_some()
    };
    let awaits_tick = |(producer, owner)| {
        context.awaits_missed_tick(owner, producer)
            && context.views.running(owner, producer).is_none_or(|view| view.ready == 0)
    };
    state.handovers().is_empty()
        && state.holds.awaited_pauses().is_empty()
        && !state.holds.awaits_tick()
        && !state.owners().iter().any(awaits_tick)
        && !state.owners().is_empty()
        && balancer::are_weights_known(context)
        && context.up().next().is_some()
        && !state.returned.iter().any(awaits_connection)
        && changeable(context).all(|(aggregator, _)| eligibility.is_schedulable(aggregator, context.now.mono))
}

/// A summary of which producers deliver metric sets to their owners.
#[derive(Default)]
struct Delivery {
    /// The number of producers that are still expected to become ready, plus one while an upstream group is not ready.
    pending: usize,
    /// When the last producer became ready; the origin of the clock if none is ready.
    last_ready_at: MonoTime,
    /// When the last of the producers that have never connected was started.
    last_started_at: MonoTime,
    not_connected: NameSet,
    without_sets: NameSet,
}

impl Delivery {
    fn of(state: &GroupState, context: PlanContext<'_>) -> Delivery {
        // Metric sets for which an upstream group is still waiting cannot arrive here.
        let mut delivery = Delivery { pending: usize::from(!context.is_upstream_ready), ..Delivery::default() };
        for (producer, owner) in state.owners() {
            let view = context.views.running(owner, producer);
            let collection = view.map_or(CollectionState::Stopped, ProducerView::state);
            if let Some(view) = view
                && collection.is_ready()
            {
                delivery.last_ready_at = delivery.last_ready_at.max(view.ready_since);
            } else if collection != CollectionState::StandsBy && should_deliver(context, producer) {
                delivery.record_missing(context, producer, collection);
                if let Some(view) = view.filter(|view| view.connection_since.is_none()) {
                    delivery.last_started_at = delivery.last_started_at.max(view.readiness_since);
                }
            }
        }
        delivery
    }

    fn record_missing(&mut self, context: PlanContext<'_>, producer: &Name, collection: CollectionState) {
        if collection == CollectionState::NoSets && context.may_be_idle(producer) {
            return;
        }
        if !context.is_down(producer) {
            self.pending += 1;
        }
        match collection {
            // The updaters may deliberately exclude all sets of this producer.
            CollectionState::NotReady => {}
            CollectionState::NoSets => {
                self.without_sets.insert(producer.clone());
            }
            _ => {
                self.not_connected.insert(producer.clone());
            }
        }
    }
}

/// Returns the load of each aggregator that is up, except drained ones without producers.
fn loads(state: &GroupState, context: PlanContext<'_>) -> Vec<AggregatorLoad> {
    let load = |aggregator: &Name| AggregatorLoad {
        aggregator: aggregator.clone(),
        producers: state.owned_by(aggregator).count(),
        down: state.owned_by(aggregator).filter(|producer| context.is_down(producer)).count(),
        load: balancer::load_of(context, state.owned_by(aggregator)),
    };
    let loads = context.up().map(|(aggregator, _)| load(aggregator));
    loads.filter(|load| load.producers > 0 || !context.drains.is_drained(&load.aggregator)).collect()
}

/// Returns whether a producer should have metric sets.
pub(super) fn should_deliver(context: PlanContext<'_>, producer: &Name) -> bool {
    let Some(producer) = context.group.producers.get(producer) else { return false };
    let daemon = &producer.daemon;
    let is_aggregator_with_sets = || {
        context.site.relations.group_of(daemon).is_some()
            && context.views.of(daemon).is_some_and(|view| view.producers.values().any(|view| view.state().has_sets()))
    };
    context.site.should_sample(daemon) || is_aggregator_with_sets()
}
