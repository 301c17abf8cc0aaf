//! Compares a daemon with its desired state, and decides what to send: changes, a query, or nothing.

use std::mem::take;
use std::sync::Arc;

use tracing::debug;

use super::change_timing::{DueChanges, deletes_sets};
use super::{Activity, PluginFault, ReconcileContext, ReconcileOutcome, Reconciler, read_back};
use crate::agent::ApplyRequest;
use crate::controller::facts::update_schedule::DELETION_WINDOW;
use crate::controller::sampling::{PluginStats, Restart};
use crate::desired::{
    Assignment, Change, DaemonConfig, DaemonPlugins, IndexedCluster, Subject, changes,
    invalidate_message_subscriptions, samplers, withhold_premature_policies,
};
use crate::report::catalog::events::daemons::ExternalChangeDetected;
use crate::util::Now;

impl Reconciler {
    /// Returns the changes that bring the daemon closer to its desired state. If none is due, may
    /// return a query instead.
    ///
    /// The caller passes the returned order through [`Reconciler::dispatch`] before sending it.
    pub(in crate::controller) fn reconcile(&mut self, mut context: ReconcileContext<'_>) -> ReconcileOutcome {
        let ReconcileContext { site, schedule, plugin_stats, withheld_policies, is_weighed, is_paused, now, .. } =
            context;
        self.advertisers.set_disconnected(
            site,
            &self.target.daemon,
            take(&mut context.disconnected_aggregators),
            now.mono,
        );
        self.advertisers.leaving_endpoints = take(&mut context.leaving_endpoints);
        self.moved_hosts.set_down(take(&mut context.moved_and_down));
        let mut outcome = ReconcileOutcome::default();
        let Some(assignment) = self.assignment.clone() else { return outcome };
        // An order in flight either completes or the daemon goes down. Both lead to another reconciliation.
        if !self.is_up() || self.in_flight.is_some() {
            return outcome;
        }
        self.report_busy(&mut outcome);
        if let Some(deadline) = self.busy_deadline() {
            if now.mono < deadline {
                outcome.requeue_by(deadline);
            } else {
                self.mark_configured(site, is_weighed, &mut outcome);
            }
            return outcome;
        }

        if !is_paused {
            self.resync_after_drift(site, &mut outcome, now);
        }
        self.expire_conflict(&mut outcome, now);
        self.review_doubted_policies(context.decompositions);
        let to_restart = if is_paused { Vec::new() } else { take(&mut context.disconnected_and_up) };
        self.restart_disconnected(site, to_restart, now.mono);
        self.advance_reconnections(&assignment);
        self.recover_abandoned_sets(site, schedule, &assignment);
        self.boost_returned_sets(site, schedule, &assignment, &mut outcome, now);
        outcome.has_ended_boosts = self.boosts.poll(&self.observed, &context.boost_sources, now);
        outcome.requeue_by(self.boosts.next_deadline(now.mono));

        let (mut config, withheld) =
            self.desired_state(site, schedule, &assignment, withheld_policies, &mut outcome, now);
        self.match_listeners(site, context.open_listeners, &mut config, &mut outcome, now);
        self.review_record(&config, &mut outcome);
        self.sampling.set_plugins(samplers(&config, &self.observed, self.numbering), now.mono);
        let needed = if is_paused {
            Vec::new()
        } else {
            outcome.events.extend(self.log_edits(&config));
            self.needed_changes(&config, plugin_stats, now)
        };
        let due = self.select_due(needed, &config, &context, &mut outcome);

        if !due.changes.is_empty() || self.boosts.is_fetching_new_copies(now.mono) {
            self.view.responsiveness.given_work_at = now.mono;
        }
        if !due.changes.is_empty() {
            self.record_store_starts(&due.changes, &config, now.mono);
            self.build_apply_request(due, &config, &mut outcome);
        } else if due.awaits_tick {
            // The wait is short, so only the boosts are followed meanwhile.
            outcome.checkpoint = Some(Activity::Busy);
            self.poll_boosts(&mut outcome, now);
        } else {
            self.mark_configured(site, is_weighed, &mut outcome);
            outcome.needs_replan |= self.update_idle_policies(site, &withheld, is_paused, now.mono);
            let has_pending_changes = due.is_postponed || is_paused || self.hung_plugins.awaits_observation();
            if !has_pending_changes {
                self.mark_in_sync(&mut outcome);
            }
            if config.is_settled {
                let mut findings = self.findings(site, &config, withheld, context.incompatible_aggregators);
                findings.extend(self.changed_decompositions(context.decompositions));
                outcome.findings = Some(findings);
            }
            self.poll(site, &assignment, &mut outcome, now);
            self.poll_boosts(&mut outcome, now);
        }
        outcome
    }

    /// Marks a request as in flight, and returns it with this cluster's prefix, if any, added to the object names.
    pub(in crate::controller) fn dispatch(&mut self, mut order: ApplyRequest) -> ApplyRequest {
        self.in_flight = Some(Arc::clone(&order.changes));
        self.add_name_prefix(&mut order);
        order
    }

    /// Invalidates the write-only state (what the daemon was sent and does not report) after another writer's change,
    /// so that it is sent again. Resyncs are rate-limited.
    fn resync_after_drift(&mut self, site: &IndexedCluster, outcome: &mut ReconcileOutcome, now: Now) {
        if self.resync.try_start(now.mono) {
            self.last_applied.invalidate();
            let name = self.name();
            // The daemon also counts subscriptions as commands, which is expected. A conflict has been reported already.
            let is_subscribed_to = site.relations.subscriptions(&site.cluster, name).next().is_some();
            if !is_subscribed_to && !self.conflicts.is_active() {
                outcome.events.push(ExternalChangeDetected { daemon: name.clone() }.into());
            }
        }
        outcome.requeue_by(self.resync.next_deadline());
    }

    /// Ends a conflict with another writer that has timed out.
    fn expire_conflict(&mut self, outcome: &mut ReconcileOutcome, now: Now) {
        self.conflicts.expire(now.mono);
        outcome.requeue_by(self.conflicts.next_deadline());
    }

    /// Advances the producer restarts. A producer that has stopped has lost its subscriptions, so they are sent again.
    fn advance_reconnections(&mut self, assignment: &Assignment) {
        let has_stopped = self.reconnections.advance(&self.observed, assignment, self.poller.all_polled_since());
        if has_stopped {
            invalidate_message_subscriptions(&mut self.last_applied);
        }
    }

    /// Returns the changes that lead to `config`, and those that restart interrupted plugins.
    fn needed_changes(&mut self, config: &DaemonConfig, plugin_stats: &PluginStats, now: Now) -> Vec<Change> {
        let mut needed = changes(config, &self.observed, &self.last_applied, self.numbering);
        withhold_premature_policies(&mut needed, config, &self.last_applied, self.numbering);
        self.hung_plugins.withhold(&mut needed, &self.sampling, now.mono);
        if self.hung_plugins.awaits_observation() {
            self.refresh.request_set_poll(now.mono);
        }
        if let Some(due) = self.sampling.next_recovery_poll_at() {
            self.refresh.request_set_poll(due.max(now.mono));
        }
        let start_is_safe = self.observed.start_is_safe();
        for PluginFault { plugin, fault, .. } in self.faults(plugin_stats) {
            if !fault.is_interruption() {
                continue;
            }
            let Some(restart) = self.sampling.decide_restart(&plugin, fault, start_is_safe, now.mono) else { continue };
            let subject = Subject::Plugin(plugin.clone());
            if needed.iter().all(|change| change.subject != subject) {
                let plugins = DaemonPlugins::new(config, &self.observed, &self.last_applied, self.numbering);
                needed.extend(plugins.restart(&plugin, restart == Restart::Reload));
            }
        }
        needed
    }

    fn build_apply_request(&mut self, due: DueChanges, config: &DaemonConfig, outcome: &mut ReconcileOutcome) {
        self.view.in_sync = false;
        self.is_reverting_drift = due.reverts_drift;
        let scope = read_back::read_back_scope(&due.changes, config, &self.observed);
        // A deletion that is delayed on its way could run into the next tick.
        let within = due.changes.iter().any(deletes_sets).then_some(DELETION_WINDOW);
        outcome.order = Some(ApplyRequest { session: self.session, changes: due.changes.into(), scope, within });
    }

    /// Publishes that the daemon has had all changes that can be sent now, and the weights of its sets
    /// if they are needed.
    fn mark_configured(&mut self, site: &IndexedCluster, is_weighed: bool, outcome: &mut ReconcileOutcome) {
        outcome.source_changed |= !self.view.source.is_configured;
        self.view.source.is_configured = true;
        if is_weighed {
            let sets = Some(self.weigh_sets(site));
            outcome.source_changed |= self.view.source.sets != sets;
            self.view.source.sets = sets;
        }
    }

    fn mark_in_sync(&mut self, outcome: &mut ReconcileOutcome) {
        self.conflicts.on_in_sync();
        if !self.view.in_sync {
            self.view.in_sync = true;
            outcome.needs_replan = true;
            debug!("{} is as configured", self.name());
        }
    }
}
