//! Runs the reconcilers of the daemons that are due, and passes their commands to the agents.

use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::time::Duration;

use tracing::debug;

use crate::agent::Message;
use crate::controller::daemon::{GatedChanges, ListContext, Reason, ReconcileContext, ReconcileOutcome, Span, Wait};
use crate::controller::first_fetch::{boosting, served_ticks};
use crate::controller::group::StopObstacle;
use crate::controller::group::plan::{Deletion, MovePhase};
use crate::controller::planning::{plan_context, scheduler, set_weights};
use crate::controller::repairs::{advertisements, boost_guard, connection_repair};
use crate::controller::reporting::conditions::Location;
use crate::controller::state::Connection;
use crate::controller::{Action, Controller};
use crate::desired::Subject;
use crate::report::Moving;
use crate::util::{MonoTime, Name, Now};

/// Thousands of nodes may boot together. A new set is stored no sooner than a second after its report.
const LIST_BATCH_DELAY: Duration = Duration::from_millis(50);

impl Controller {
    /// Reconciles a limited number of due daemons. With thousands due, the commands for the first ones are on their way
    /// while the next call handles more.
    pub(crate) fn reconcile_due_daemons(&mut self, now: Now) {
        for _ in 0..self.state.settings.max_daemons_per_step {
            let Some((daemon, reason)) = self.scheduler.pop_due_daemon(now.mono) else { return };
            self.reconcile_daemon(&daemon, &reason, now);
        }
    }

    /// Compares a daemon with its desired state, and sends the commands that are safe now.
    fn reconcile_daemon(&mut self, daemon: &Name, reason: &scheduler::Reason, now: Now) {
        let (suspected_policies, trial_deadline) = self.crash_loops.suspected_policies(&self.state, daemon, now.mono);
        let owners_elsewhere = &self.state.owners_beside(daemon);
        let boost_sources = boosting::sources_of(&self.state, daemon, now.mono);
        let other_levels = self.state.other_levels_rescheduled(daemon, now);
        let is_weighed = set_weights::is_weighed(&self.state, daemon);
        let disconnected_aggregators = advertisements::aggregators_not_connected_to(&self.state, daemon);
        let is_lagging = advertisements::is_lagging(&self.state, daemon);
        let leaving_endpoints = advertisements::endpoints_of_leaving_aggregators(&self.state, daemon);
        let incompatible_aggregators = advertisements::incompatible_aggregators(&self.state, daemon);
        let moved_and_down = self.state.daemons.moved_and_down(&self.state.site, daemon);
        let empty_aggregators = self.state.daemons.empty_aggregators(&self.state.site, daemon);
        let disconnected_and_up = self.state.daemons.disconnected_and_up(&self.state.site, daemon);
        let down_and_resolved = self.state.daemons.down_and_resolved(&self.state.site, daemon);
        let Some((reconciler, reports)) = self.state.daemons.get_with_reports(daemon) else { return };
        let context = ReconcileContext {
            boost_sources,
            other_levels,
            lists: ListContext { reports, names: self.arrival_monitor.metric_names(), owners_elsewhere },
            site: &self.state.site,
            schedule: &self.state.schedule,
            plugin_stats: &self.state.plugin_stats,
            decompositions: &self.state.decompositions,
            suspected_policies: &suspected_policies,
            is_weighed,
            is_paused: self.state.drains.is_paused(daemon),
            disconnected_aggregators,
            is_lagging,
            leaving_endpoints,
            incompatible_aggregators,
            moved_and_down,
            empty_aggregators,
            disconnected_and_up,
            down_and_resolved,
            now,
        };
        let mut outcome = ReconcileOutcome::default();
        let mut proposal = reconciler.propose(context, &mut outcome);
        if let Some(proposal) = &mut proposal {
            self.guard(daemon, &mut proposal.changes, now);
        }
        let Some(reconciler) = self.state.daemons.get_mut(daemon) else { return };
        if let Some(proposal) = proposal {
            reconciler.conclude(proposal, &self.state.site, &self.state.decompositions, &mut outcome, now);
        }
        outcome.requeue_by(trial_deadline);
        if reconciler.is_up() && self.state.site.relations.group_of(daemon).is_some() {
            let findings = reconciler.suspected_policies(&self.state.site, &suspected_policies);
            self.conditions.replace(Location::SuspectedPolicies(daemon.clone()), findings, now.mono);
        }
        if let Some(order) = &mut outcome.order {
            if connection_repair::may_be_late(&self.state, self.replaced.names(), daemon, &order.changes) {
                order.within = None;
            }
            self.disconnections.on_changes_sent(daemon, &order.changes);
        }
        if outcome.order.as_ref().is_some_and(|order| !order.changes.is_empty()) {
            debug!("changing {daemon}: {reason}");
        }
        let mut boosts = Vec::new();
        for change in outcome.order.iter().flat_map(|order| order.changes.iter()) {
            if let Subject::ProducerStopped(producer) = &change.subject {
                boosts.extend(boosting::for_released_sets(&self.state, self.replaced.names(), daemon, producer));
            }
        }
        self.apply_reconciliation(daemon, outcome, now);
        self.apply_boosts(boosts, now);
        self.update_report(daemon, false, now);
    }

    /// Lets the storing aggregators compare their policies with the lists of metrics.
    pub(super) fn queue_stores(&mut self, now: Now) {
        let storing = self.state.site.cluster.groups.values().filter(|group| !group.stores.is_empty());
        for store in storing.flat_map(|group| &group.aggregators).filter(|store| self.state.daemons.manages(store)) {
            self.scheduler.reconcile_by(store, now.mono + LIST_BATCH_DELAY, "more is known about the lists of metrics");
        }
    }

    fn on_reconnected_for_lookup(&mut self, store: &Name, producer: &Name, now: Now) {
        let connection = Connection::new(store, producer);
        let Some(config) = self.state.producer_of(&connection) else { return };
        let (source, is_advertised) = (config.daemon.clone(), config.is_advertised());
        let served_until = served_ticks::at_restart(&self.state, &connection, now);
        let moving =
            Moving { from: store.clone(), to: store.clone(), producers: [producer.clone()].into_iter().collect() };
        self.apply_boosts(boosting::for_move(&self.state, MovePhase::Lost, &moving, served_until), now);
        if is_advertised {
            self.restart_advertisers(&[source], store, now);
        }
    }

    pub(crate) fn on_record_saved(&mut self, daemon: &Name, requested_at: MonoTime, now: Now) {
        if let Some(reconciler) = self.state.daemons.get_mut(daemon) {
            reconciler.on_record_saved(requested_at);
            self.scheduler.reconcile_by(daemon, now.mono, "its record is in the checkpoint");
        }
    }

    /// Applies those filters of the gate that need the state of other daemons.
    fn guard(&mut self, daemon: &Name, changes: &mut GatedChanges, now: Now) {
        boost_guard::filter(&self.state, daemon, changes, now.mono);
        for upstream in self.hold_contested_stops(daemon, changes, now) {
            let transition = self.disconnections.disconnect(&upstream, Some((daemon, Deletion::Withheld)), now.mono);
            self.apply_disconnection(transition, now);
        }
    }

    /// Holds the stops that their planner would no longer decide on. Returns the daemons to disconnect from.
    fn hold_contested_stops(&self, daemon: &Name, changes: &mut GatedChanges, now: Now) -> BTreeSet<Name> {
        let mut to_disconnect = BTreeSet::new();
        let planner = self.state.planner_of(daemon).filter(|planner| !planner.is_at_rest());
        let group = self.state.site.relations.group_of(daemon);
        let Some((planner, group)) = planner.zip(group) else { return to_disconnect };
        let context = LazyCell::new(|| plan_context::for_group(&self.state, self.plan_inputs(), group, now));
        changes.hold(|change| {
            let Subject::ProducerStopped(producer) = &change.subject else { return None };
            Some(match planner.obstacle_to_stop((*context)?, daemon, producer)? {
                StopObstacle::Connections(daemons) => {
                    to_disconnect.extend(daemons);
                    Wait::new(Reason::Disconnection, Span::Brief, None)
                }
                StopObstacle::NotBefore(time) => Wait::new(Reason::LookupRace, Span::Long, time),
            })
        });
        to_disconnect
    }

    fn apply_reconciliation(&mut self, daemon: &Name, outcome: ReconcileOutcome, now: Now) {
        self.emit_about(daemon, outcome.events);
        if let Some(order) = outcome.order
            && let Some(reconciler) = self.state.daemons.get_mut(daemon)
        {
            self.crash_loops.on_changes_sent(daemon, &order.changes, now.mono);
            let message = Message::ApplyRequest(reconciler.dispatch(order));
            self.actions.push(Action::Send { daemon: daemon.clone(), message });
        }
        self.scheduler.on_reconciled(daemon, outcome.requeue_at, now.mono);
        if let Some(sets) = &outcome.returned_sets {
            self.on_sets_returned(daemon, sets);
        }
        for producer in &outcome.resolved_late {
            self.on_resolved_late(daemon, producer, now);
        }
        for producer in &outcome.reconnected_for_lookup {
            self.on_reconnected_for_lookup(daemon, producer, now);
        }
        if outcome.has_ended_boosts {
            self.on_boost_ended(daemon, now);
        }
        if let Some(findings) = outcome.findings {
            self.conditions.replace(Location::Daemon(daemon.clone()), findings, now.mono);
        }
        self.conditions.add(Location::Daemon(daemon.clone()), outcome.findings_of_order, now.mono);
        if let Some(activity) = outcome.checkpoint {
            self.checkpoint.record_daemon(&self.state.site, &self.state.daemons, daemon, activity);
        }
        if outcome.writes_ahead {
            self.checkpoint.write_ahead(&self.state.site, &self.state.daemons, daemon, now.mono);
        }
        if outcome.needs_replan {
            self.plan_group_soon(daemon, "is in sync", now);
        }
        if outcome.source_changed {
            self.on_source_changed(daemon, now);
        }
    }
}
