//! Delays the first plan of a group until enough is known about its aggregators and samplers.

use std::time::Duration;

use super::{GroupPlanner, adoption, balancer};
use crate::config::model::Producer;
use crate::controller::cluster::downstream::collectors;
use crate::controller::facts::view::{CollectionState, Health};
use crate::controller::group::plan::{PlanContext, PlanOutcome};
use crate::util::{MonoTime, Name};

/// A group that collects nothing yet is placed when at most one in this many samplers is unconfigured. Some hosts are
/// always off.
const TOLERATED_UNCONFIGURED_ONE_IN: usize = 10;
/// This number of unconfigured samplers is tolerated in a group of any size.
const MIN_TOLERATED_UNCONFIGURED: usize = 100;
/// The longest wait for unconfigured samplers, per daemon of the cluster.
const CONFIGURE_TIMEOUT_PER_DAEMON: Duration = Duration::from_millis(1);

impl GroupPlanner {
    /// Returns whether the group has a plan, or enough is known to make one.
    pub(in crate::controller) fn is_ready(&self, context: PlanContext<'_>) -> bool {
        self.is_placed() || self.settle_deadline(context).is_none()
    }

    /// Returns the aggregators that were in service before, and that the first plan is about to do without because they
    /// have not responded.
    pub(in crate::controller) fn silent_members(&self, context: PlanContext<'_>) -> Vec<Name> {
        if self.is_placed() || self.settle_deadline(context).is_some() || context.up().next().is_none() {
            return Vec::new();
        }
        let unknown = context.group.aggregators.iter().filter(|name| context.views.health(name) == Health::Unknown);
        unknown.filter(|name| context.checkpoint.record_of(name).is_some()).cloned().collect()
    }

    /// Adopts what the aggregators are collecting, and returns the time of the placement; `None` if it must still wait.
    pub(super) fn try_first_placement(
        &mut self,
        context: PlanContext<'_>,
        outcome: &mut PlanOutcome,
    ) -> Option<MonoTime> {
        if let Some(deadline) = self.settle_deadline(context) {
            outcome.requeue_by(deadline);
            return None;
        }
        // At least one aggregator must be up.
        context.up().next()?;
        if self.awaits_samplers(context) {
            outcome.requeue_by(context.now.mono);
            return None;
        }
        adoption::adopt(&mut self.state, context);
        self.placed_at = Some(context.now.mono);
        // Producers may have left the configuration while no instance was running.
        outcome.homes_changed = true;
        self.placed_at
    }

    /// Returns until when the first placement waits for missing information; `None` if it need not wait.
    ///
    /// Every aggregator must respond or refuse the connection, so that a slow one keeps what it already collects. In a
    /// group that is balanced by metric sets, the samplers must also report theirs. `settle_timeout` limits the wait.
    /// The limit doubles if the samples of all missing aggregators are arriving downstream.
    fn settle_deadline(&self, context: PlanContext<'_>) -> Option<MonoTime> {
        let is_unknown = |aggregator| context.views.health(aggregator) == Health::Unknown;
        let is_incomplete = context.group.aggregators.iter().any(is_unknown) || !balancer::are_weights_known(context);
        let deadline = self.known_since + context.settings.settle_timeout;
        if context.now.mono < deadline {
            return is_incomplete.then_some(deadline);
        }
        let mut missing = context.group.aggregators.iter().filter(|name| !context.views.is_up(name)).peekable();
        let are_only_slow =
            missing.peek().is_some() && missing.all(|name| is_unknown(name) && is_delivering(context, name));
        let extended = deadline + context.settings.settle_timeout;
        (are_only_slow && context.now.mono < extended).then_some(extended)
    }

    /// Returns whether the first placement waits because many samplers are unconfigured. An aggregator that connects
    /// too early is notified of each metric set several times, and its temporary updaters end before the sets exist.
    fn awaits_samplers(&self, context: PlanContext<'_>) -> bool {
        let is_unconfigured = |producer: &&Producer| {
            let Some(view) = context.views.of(&producer.daemon) else { return false };
            let is_managed_here = context.views.observed(&producer.daemon).is_some();
            is_managed_here && view.health != Health::Down && !view.source.is_configured
        };
        let tolerated = MIN_TOLERATED_UNCONFIGURED.max(context.group.producers.len() / TOLERATED_UNCONFIGURED_ONE_IN);
        // Samplers are configured in order, so a search from the end finishes sooner.
        let mut unconfigured = context.group.producers.values().rev().filter(is_unconfigured);
        let deadline = self.known_since + CONFIGURE_TIMEOUT_PER_DAEMON * context.site.cluster.daemons.len() as u32;
        context.now.mono < deadline
            && context.up().all(|(_, view)| view.producers.is_empty())
            && unconfigured.nth(tolerated).is_some()
    }
}

fn is_delivering(context: PlanContext<'_>, aggregator: &Name) -> bool {
    let mut views =
        collectors(context.site, aggregator).filter_map(|(name, producer)| context.views.running(name, producer));
    views.any(|view| view.state() == CollectionState::Fresh && view.flow.fetched_after.is_some())
}
