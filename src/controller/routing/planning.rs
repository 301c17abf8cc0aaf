//! Runs the planners of the groups that are due, and distributes the results.

use super::plan_inputs;
use crate::agent::FailureKind;
use crate::controller::Controller;
use crate::controller::cluster::views::DaemonViews;
use crate::controller::configuration::effective;
use crate::controller::facts::contact::AgentError;
use crate::controller::facts::view::Reception;
use crate::controller::failure_detector::Failure;
use crate::controller::first_fetch::{boosting, served_ticks};
use crate::controller::group::plan::{Deletion, MovePhase, PlanOutcome};
use crate::controller::planning::plan_context;
use crate::controller::repairs::advertisements;
use crate::controller::reporting::conditions::Location;
use crate::report::DownReason;
use crate::util::{Name, Now};

impl Controller {
    /// Plans each group that is due, once.
    pub(crate) fn plan_due_groups(&mut self, now: Now) {
        let due = self.scheduler.take_due_groups(now.mono);
        if due.is_empty() {
            return;
        }
        for group in &due {
            self.give_up_on_silent_members(group, now);
            if self.discover_advertised(group, now) {
                self.apply_advertised(std::slice::from_ref(group), now);
                self.splits.on_weights_changed(group);
            }
            if self.update_splits(group, now) {
                // This queues the group again.
                self.apply_config(now);
            } else {
                self.plan_group(group, now);
            }
        }
        if effective::has_finished_removal(&self.state) || self.splits.has_finished_split(&self.state) {
            self.apply_config(now);
        }
    }

    /// Records whether maestro handles reports late. The listening groups pass that on to their advertisers.
    pub(crate) fn on_overloaded(&mut self, is_overloaded: bool, now: Now) {
        self.state.is_overloaded = is_overloaded;
        self.state.caught_up_at = (!is_overloaded).then_some(now.mono);
        let groups = self.state.site.cluster.groups.iter();
        for (group, _) in groups.filter(|(_, group)| !group.listeners.is_empty()) {
            self.scheduler.plan_soon(&self.state, group, "maestro is overloaded, or has caught up", now.mono);
        }
    }

    /// Marks the aggregators as down for which the first plan of a group waits no longer.
    fn give_up_on_silent_members(&mut self, group: &Name, now: Now) {
        let Some(planner) = self.state.planners.get(group) else { return };
        let Some(context) = plan_context::for_group(&self.state, self.plan_inputs(), group, now) else { return };
        for daemon in planner.silent_members(context) {
            let reason = DownReason::no_answer_within(self.state.settings.agents.probe_deadline);
            let error = AgentError { reason, kind: FailureKind::Other, is_connected: false };
            self.mark_down(Failure { daemon, error, since: now.mono }, now);
        }
    }

    /// Returns whether the advertised producers of a group have changed.
    pub(crate) fn discover_advertised(&mut self, group: &Name, now: Now) -> bool {
        let Some(mut planner) = self.state.planners.remove(group) else { return false };
        let context = plan_context::for_group(&self.state, self.plan_inputs(), group, now);
        let has_changed = context.is_some_and(|context| planner.discover(context));
        self.state.planners.insert(group.clone(), planner);
        has_changed
    }

    /// Returns whether the split producers of a group have changed.
    fn update_splits(&mut self, group: &Name, now: Now) -> bool {
        let Some(planner) = self.state.planners.get(group) else { return false };
        let Some(context) = plan_context::for_group(&self.state, plan_inputs!(self), group, now) else { return false };
        self.splits.update(context, planner)
    }

    /// Runs the planner of one group. The resulting commands are sent when the affected aggregators are reconciled.
    fn plan_group(&mut self, group: &Name, now: Now) {
        // The planner is taken out of the shared state, so that it can change while it reads the rest. A planner whose
        // group no longer exists stays out.
        let Some(mut planner) = self.state.planners.remove(group) else { return };
        let Some(context) = plan_context::for_group(&self.state, self.plan_inputs(), group, now) else { return };
        let was_balanced = planner.is_reported_balanced();
        let was_at_rest = planner.is_at_rest();
        let was_placed = planner.is_placed();
        let outcome = planner.plan(context);
        let findings = planner.path_findings(context);
        let heavy = Vec::from_iter(self.splits.finding(context));
        self.conditions.replace(Location::Balance(group.clone()), heavy, now.mono);
        self.conditions.replace(Location::Paths(group.clone()), findings, now.mono);
        let is_first_plan = !was_placed && planner.is_placed();
        let has_finished_handovers = !was_at_rest && planner.is_at_rest();

        self.scheduler.on_planned(group, outcome.requeue_at, now.mono);
        if outcome.homes_changed {
            self.checkpoint.record_homes(
                &self.state.site,
                &self.state.daemons,
                group,
                planner.homes(),
                planner.roster(),
            );
        }
        if planner.is_reported_balanced() && !was_balanced {
            self.arrival_monitor.request_survey(now.mono);
            for downstream in self.state.downstream_groups(group) {
                self.scheduler.plan_soon(&self.state, downstream, (group, "has its metric sets"), now.mono);
            }
        }
        self.state.planners.insert(group.clone(), planner);
        self.record_blocked_paths(group);

        // The downstream level must disconnect from a replaced aggregator before it accepts the new owner's sets.
        for aggregator in self.replaced.on_planned(&self.state, group) {
            self.scheduler.plan_downstream_now(&self.state, &aggregator, "has been replaced, or is back", now.mono);
            self.scheduler.plan_soon(&self.state, group, (&aggregator, "has been replaced, or is back"), now.mono);
        }
        self.update_member_reconcilers(group, outcome.awaits_sets, now);
        self.apply_plan(group, outcome, now);
        if is_first_plan {
            self.apply_boosts(boosting::for_first_plan(&self.state, group), now);
        }
        if has_finished_handovers {
            for neighbor in plan_context::neighbors(&self.state, group) {
                self.scheduler.plan_soon(&self.state, &neighbor, (group, "has finished its handovers"), now.mono);
            }
        }
    }

    /// Tells the aggregators of a group whether the plan waits for metric sets, and what to tell their advertisers.
    fn update_member_reconcilers(&mut self, group: &Name, awaits_sets: bool, now: Now) {
        let Some(context) = plan_context::for_group(&self.state, self.plan_inputs(), group, now) else { return };
        let partly_connected =
            self.state.planners.get(group).map_or_default(|planner| planner.partly_connected(context));
        let reception_of = |name: &Name| {
            let has_timed_out = self.state.daemons.contact(name).has_timed_out();
            (name.clone(), advertisements::reception_of(&self.state, name, &partly_connected, has_timed_out, now))
        };
        let receptions: Vec<(Name, Reception)> = self.state.members(group).iter().map(reception_of).collect();
        for (aggregator, reception) in receptions {
            let Some(reconciler) = self.state.daemons.get_mut(&aggregator) else { continue };
            if reconciler.set_awaits_sets(awaits_sets) {
                self.scheduler.reconcile_by(&aggregator, now.mono, (group, "is waiting for metric sets"));
            }
            if let Some(previous) = reconciler.replace_reception(reception) {
                self.queue_advertisers(&aggregator, &previous, now);
                self.on_source_changed(&aggregator, now);
            }
        }
    }

    fn apply_plan(&mut self, group: &Name, outcome: PlanOutcome, now: Now) {
        self.emit(outcome.events);
        for takeover in outcome.taken_over {
            self.failovers.on_taken_over(&self.state, group, takeover, now.mono);
            self.poll_failovers(now);
            let aggregators = self.state.planners.keys().flat_map(|group| self.state.members(group));
            for aggregator in aggregators.cloned().collect::<Vec<_>>() {
                self.schedule_routine_probe(&aggregator);
            }
        }
        for (aggregator, assignment) in outcome.assignments {
            if let Some(reconciler) = self.state.daemons.get_mut(&aggregator) {
                reconciler.assign(assignment, now.mono);
                self.scheduler.reconcile_first(&aggregator, (group, "has a new plan"));
            }
        }
        for (phase, moving) in &outcome.moved {
            if *phase == MovePhase::Lost {
                self.withdraw_boosts_if_replaced(&moving.from);
            }
            let served_until = served_ticks::at_move(&self.state, self.disconnections.all(), *phase, &moving.from, now);
            self.apply_boosts(boosting::for_move(&self.state, *phase, moving, served_until), now);
        }
        for (aggregator, producer) in outcome.to_poll {
            if let Some(reconciler) = self.state.daemons.get_mut(&aggregator) {
                reconciler.request_poll_of(producer);
                self.scheduler.reconcile_first(&aggregator, (group, "is about to end a handover"));
            }
        }
        if let Some(time) = outcome.survey_at {
            self.arrival_monitor.request_survey(time);
        }
        for store in &outcome.slow_stores {
            self.store_failover.on_overdue_stop(&self.state, store, now.mono);
            self.poll_store_failover(now);
        }
        for daemon in &outcome.to_renew {
            let transition = self.disconnections.disconnect(daemon, None, now.mono);
            self.apply_disconnection(transition, now);
        }
        for (daemon, waiting) in &outcome.to_disconnect {
            let transition = self.disconnections.disconnect(daemon, Some((waiting, Deletion::Deferred)), now.mono);
            self.apply_disconnection(transition, now);
        }
    }
}
