//! Delays the first plan of a group until enough is known about its aggregators and samplers.

use std::time::Duration;

use super::{GroupPlanner, adoption, balancer};
use crate::agent::MAX_PATIENCE;
use crate::config::model::Producer;
use crate::controller::cluster::downstream::collectors;
use crate::controller::facts::contact::Contact;
use crate::controller::facts::update_schedule::TICK_MARGIN;
use crate::controller::facts::view::CollectionState;
use crate::controller::group::plan::{PlanContext, PlanOutcome};
use crate::report::DownReason;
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
    pub(crate) fn is_ready(&self, context: PlanContext<'_>) -> bool {
        self.is_placed() || (self.settle_deadline(context).is_none() && context.up().next().is_some())
    }

    /// Returns the aggregators that were in service before, and that the first plan is about to do without because they
    /// have not responded.
    pub(crate) fn silent_members(&self, context: PlanContext<'_>) -> Vec<Name> {
        if self.is_placed() || self.settle_deadline(context).is_some() || context.up().next().is_none() {
            return Vec::new();
        }
        let unknown =
            context.group.aggregators.iter().filter(|name| matches!(context.views.contact(name), Contact::Unknown));
        unknown.filter(|name| context.checkpoint.record_of(name).is_some()).cloned().collect()
    }

    /// Adopts what the aggregators are collecting, and returns the time of the placement; `None` if it must still wait.
    pub(super) fn try_first_placement(
        &mut self,
        context: PlanContext<'_>,
        outcome: &mut PlanOutcome,
    ) -> Option<MonoTime> {
        self.first_up_at = self.first_up_at(context);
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

    /// Returns whether an aggregator that accepts connections but has never responded may only be busy.
    pub(crate) fn excuses_silence(&self, context: PlanContext<'_>, reason: &DownReason) -> bool {
        reason.cause().is_unanswered()
            && !self.is_placed()
            && self.free_wait_end(context).is_some_and(|end| context.now.mono < end)
    }

    /// Returns until when the first placement waits for missing information; `None` if it need not wait.
    ///
    /// Every aggregator must respond or refuse the connection, so that a slow one keeps what it already collects. In a
    /// group that is balanced by metric sets, the samplers must also report theirs.
    fn settle_deadline(&self, context: PlanContext<'_>) -> Option<MonoTime> {
        let for_weights = self.known_since + context.settings.agents.probe_deadline;
        let for_weights =
            (context.now.mono < for_weights && !balancer::are_weights_known(context)).then_some(for_weights);
        let for_members = context.group.aggregators.iter().filter_map(|name| self.awaited_until(context, name));
        for_members.chain(for_weights).filter(|deadline| context.now.mono < *deadline).min()
    }

    /// Returns until when the first placement waits for one aggregator; `None` if its state is known.
    fn awaited_until(&self, context: PlanContext<'_>, aggregator: &Name) -> Option<MonoTime> {
        let view =
            context.views.of(aggregator).filter(|view| !view.contact.is_up() && !view.contact.is_unreadable())?;
        if view.is_being_queried {
            // The timeouts of its agent end the query.
            return Some(context.now.mono + context.settings.agents.probe_interval);
        }
        // An outage of the whole group may have ended since maestro last tried this member.
        let is_outdated = view.contact.is_hung() && view.since < self.first_up_at(context);
        if view.contact.is_down() && !is_outdated {
            return None;
        }
        let extension =
            if is_delivering(context, aggregator) { context.settings.agents.probe_deadline } else { Duration::ZERO };
        let may_be_busy = view.source.down.as_ref().is_none_or(|reason| reason.cause().is_unanswered());
        Some(self.response_deadline(context) + extension).max(self.free_wait_end(context).filter(|_| may_be_busy))
    }

    /// Returns when the first aggregator of the group was seen to be up.
    fn first_up_at(&self, context: PlanContext<'_>) -> Option<MonoTime> {
        context.up().next().map(|_| self.first_up_at.unwrap_or(context.now.mono))
    }

    /// Returns by when a prompt aggregator has responded. The time counts from the first one that has.
    fn response_deadline(&self, context: PlanContext<'_>) -> MonoTime {
        self.first_up_at(context).unwrap_or(self.known_since) + context.settings.agents.probe_deadline
    }

    /// Returns until when a longer wait costs no sample that a takeover could save.
    fn free_wait_end(&self, context: PlanContext<'_>) -> Option<MonoTime> {
        let sets = context.up().map(|(_, view)| view.offered_sets()).max().unwrap_or(0);
        let (now, deadline) = (context.now, self.response_deadline(context));
        let deadline_wall = now.wall_at(deadline.min(now.mono)) + (deadline - now.mono);
        let served_until = context.schedule.last_tick(context.name, deadline_wall)? - TICK_MARGIN;
        let end = context.schedule.free_wait_end(context.site, context.name, sets, served_until)?;
        Some(deadline + (end - deadline_wall).min(MAX_PATIENCE))
    }

    /// Returns whether the first placement waits because many samplers are unconfigured. An aggregator that connects
    /// too early is notified of each metric set several times, and its temporary updaters end before the sets exist.
    fn awaits_samplers(&self, context: PlanContext<'_>) -> bool {
        let is_unconfigured = |producer: &&Producer| {
            let Some(view) = context.views.of(&producer.daemon) else { return false };
            let is_managed_here = context.views.observed(&producer.daemon).is_some();
            is_managed_here && !view.contact.is_down() && !view.source.is_configured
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
