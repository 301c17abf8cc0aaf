//! Compares a daemon with its desired state, and decides what to send: changes, a query, or nothing.

use std::mem::take;
use std::sync::Arc;

use tracing::debug;

use super::bindings::Mode;
use super::gate::{GatedChanges, Needs, Reason, Span};
use super::{Activity, PluginFault, ReconcileContext, ReconcileOutcome, Reconciler, read_back};
use crate::agent::ApplyRequest;
use crate::controller::facts::update_schedule::DELETION_WINDOW;
use crate::controller::facts::update_schedule::ExactTiming;
use crate::controller::sampling::{PluginStats, Restart};
use crate::desired::{
    Assignment, Change, DaemonConfig, DaemonPlugins, IndexedCluster, Subject, Withheld, changes,
    invalidate_message_subscriptions, samplers, write_meter,
};
use crate::ldmsd::decomposition::Decompositions;
use crate::report::catalog::events::daemons::ExternalChangeDetected;
use crate::util::{Name, NameSet, Now};

/// A reconciliation whose changes have passed the daemon's own filters, or wait in one.
pub(crate) struct Proposal {
    pub(crate) changes: GatedChanges,
    assignment: Arc<Assignment>,
    config: DaemonConfig,
    withheld: Vec<Withheld>,
    is_weighed: bool,
    is_paused: bool,
    incompatible_aggregators: NameSet,
}

impl Reconciler {
    /// Returns the changes that bring the daemon closer to its desired state; `None` if it cannot take any now. The
    /// caller must pass the proposal to [`Reconciler::conclude`].
    pub(crate) fn propose(
        &mut self,
        mut context: ReconcileContext<'_>,
        outcome: &mut ReconcileOutcome,
    ) -> Option<Proposal> {
        let ReconcileContext { site, schedule, plugin_stats, suspected_policies, is_weighed, is_paused, now, .. } =
            context;
        self.advertisers.set_disconnected(
            site,
            &self.target.daemon,
            take(&mut context.disconnected_aggregators),
            now.mono,
        );
        self.advertisers.is_lagging = context.is_lagging;
        self.advertisers.leaving_endpoints = take(&mut context.leaving_endpoints);
        self.moved_hosts.set_down(take(&mut context.moved_and_down));
        self.slow_reconnects.resolved = take(&mut context.down_and_resolved);
        let assignment = self.assignment.clone()?;
        // An order in flight either completes or the daemon goes down. Both lead to another reconciliation.
        if !self.is_up() || self.in_flight.is_some() {
            return None;
        }
        self.report_busy(outcome);
        if let Some(deadline) = self.busy_deadline() {
            if now.mono < deadline {
                outcome.requeue_by(deadline);
            } else {
                self.mark_configured(site, is_weighed, outcome);
            }
            return None;
        }

        if !is_paused {
            self.resync_after_drift(site, outcome, now);
        }
        self.expire_conflict(outcome, now);
        self.review_doubted_policies(context.decompositions);
        let to_restart = if is_paused { Vec::new() } else { take(&mut context.disconnected_and_up) };
        self.restart_disconnected(site, to_restart, now.mono);
        self.advance_reconnections(&assignment);
        self.recover_abandoned_sets(site, schedule, &assignment);
        self.boost_returned_sets(site, schedule, &assignment, &context.empty_aggregators, outcome, now);
        let timing =
            site.relations.group_of(self.name()).map_or(const { &ExactTiming::NONE }, |group| schedule.exact(group));
        self.boosts.poll_bridges(&self.observed, site.is_upstream_of_auto(self.name()), timing, now);
        outcome.has_ended_boosts = self.boosts.poll(&self.observed, &context.boost_sources, now);
        outcome.requeue_by(self.boosts.next_deadline(now.mono));

        let (mut config, withheld) = self.desired_state(site, schedule, &assignment, suspected_policies, outcome, now);
        let mode = if is_paused { Mode::Paused } else { Mode::Acting };
        self.follow_lists(site, context.lists, &mut config, mode, outcome, now);
        config.match_listeners(site, &self.observed, &self.last_applied);
        self.review_record(&config, outcome, now);
        self.sampling.set_plugins(samplers(&config, &self.observed, self.numbering), now.mono);
        let needs = if is_paused {
            Needs::default()
        } else {
            outcome.events.extend(self.log_edits(&config));
            self.needs(site, &config, plugin_stats, now)
        };
        let stopped = needs.changes.iter().flat_map(Change::stopped_updaters);
        for updater in stopped.filter_map(|name| self.observed.updaters.get(&name)) {
            if self.boosts.prepare_stop(updater, &self.observed, now) {
                outcome.requeue_by(now.mono);
            }
        }
        let (gate, gate_context) = self.gate(site, schedule, now);
        let changes = gate.review(needs, &config, context.other_levels, gate_context);
        outcome.writes_ahead = self.gate.intents.take_request(now.mono);
        if !is_paused {
            outcome.events.extend(self.gate.retries.take_endings(&self.target.daemon, now.mono));
            outcome.requeue_by(self.gate.retries.next_ending());
        }
        if self.gate.hung_plugins.awaits_observation() {
            self.refresh.request_set_poll(now.mono);
        }
        if let Some(due) = self.sampling.next_recovery_poll_at().filter(|_| !is_paused) {
            self.refresh.request_set_poll(due.max(now.mono));
        }
        let incompatible_aggregators = context.incompatible_aggregators;
        Some(Proposal { changes, assignment, config, withheld, is_weighed, is_paused, incompatible_aggregators })
    }

    /// Orders the changes that are due. If there are none, may order a query instead.
    ///
    /// The caller passes the order through [`Reconciler::dispatch`] before sending it.
    pub(crate) fn conclude(
        &mut self,
        proposal: Proposal,
        site: &IndexedCluster,
        decompositions: &Decompositions,
        outcome: &mut ReconcileOutcome,
        now: Now,
    ) {
        let Proposal { changes, assignment, config, withheld, is_weighed, is_paused, incompatible_aggregators } =
            proposal;
        let release = changes.resolve();
        self.gate.log.update(&self.target.daemon, &release.waiting);
        outcome.requeue_by(release.next_deadline());
        let span = release.shortest_span();
        let is_retrying = release.waits_for(&Reason::Retry);
        let to_query = release.producers_to_query();
        let is_changing =
            !release.changes.iter().all(Change::only_deletes_boost) || release.waits_for(&Reason::Disconnection);
        if is_changing || self.boosts.is_fetching_new_copies(now.mono) {
            self.view.responsiveness.given_work_at = now.mono;
        }
        self.view.in_sync &= !is_changing;
        if !release.changes.is_empty() {
            self.record_store_starts(&release.changes, &config, now.mono);
            outcome.findings_of_order = self.slow_configs.findings(&release.changes);
            let has_slow_plugin = !outcome.findings_of_order.is_empty();
            outcome.order = Some(ApplyRequest { has_slow_plugin, ..self.order_of(release.changes, &config) });
        } else if span == Some(Span::Brief) {
            outcome.checkpoint = Some(Activity::Busy);
            self.poll_boosts(outcome, now);
        } else {
            self.mark_configured(site, is_weighed, outcome);
            outcome.needs_replan |= self.update_idle_policies(site, &withheld, is_paused, now.mono);
            if span != Some(Span::Long) && !is_paused {
                self.mark_in_sync(outcome);
            }
            // A change that awaits a retry has been sent, and its failure is reported.
            self.view.is_outdated &= is_paused || (span == Some(Span::Long) && !is_retrying);
            if config.is_settled {
                let mut findings = self.findings(site, &config, withheld, incompatible_aggregators);
                findings.extend(self.changed_decompositions(decompositions));
                findings.extend(release.finding().into_iter().chain(self.gate.intents.finding(now.mono)));
                findings.extend(release.variable_findings(&self.view.idle_policies));
                outcome.findings = Some(findings);
            }
            self.poll(site, &assignment, outcome, now);
            self.poll_boosts(outcome, now);
        }
        self.poll_last_fetches(to_query, outcome, now.mono);
        self.poll_bindings(outcome, now.mono);
    }

    /// Marks a request as in flight, and returns it with this cluster's prefix, if any, added to the object names.
    pub(crate) fn dispatch(&mut self, mut order: ApplyRequest) -> ApplyRequest {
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
            if !is_subscribed_to && !self.gate.conflicts.is_active() {
                outcome.events.push(ExternalChangeDetected { daemon: name.clone() }.into());
            }
        }
        outcome.requeue_by(self.resync.next_deadline());
    }

    /// Ends a conflict with another writer that has timed out.
    fn expire_conflict(&mut self, outcome: &mut ReconcileOutcome, now: Now) {
        self.gate.conflicts.expire(now.mono);
        outcome.requeue_by(self.gate.conflicts.next_deadline());
    }

    /// Advances the producer restarts. A producer that has stopped has lost its subscriptions, so they are sent again.
    fn advance_reconnections(&mut self, assignment: &Assignment) {
        let has_stopped = self.reconnections.advance(&self.observed, assignment, self.poller.all_polled_since());
        if has_stopped {
            invalidate_message_subscriptions(&mut self.last_applied);
        }
    }

    /// Returns the changes that lead to `config`, and those that restart interrupted plugins.
    fn needs(&mut self, site: &IndexedCluster, config: &DaemonConfig, plugin_stats: &PluginStats, now: Now) -> Needs {
        let (name, observed, last_applied) = (self.name(), &self.observed, &self.last_applied);
        let mut changes = changes(config, observed, last_applied, self.numbering);
        // The meter of an aggregator that two clusters share belongs to the first.
        self.stores.meter_awaits_room = if self.identity.name_prefix().is_none() {
            let is_last_level = site.relations.groups_above(name).next().is_none();
            let situation = write_meter::Situation { is_last_level, memory: self.view.set_memory };
            let set = || write_meter::set_name(name, now.wall);
            write_meter::add_change(set, situation, config, observed, last_applied, self.numbering, &mut changes)
        } else {
            false
        };
        let may_reload = |plugin: &Name| {
            let mut own = changes.iter().filter(|change| change.subject == Subject::Plugin(plugin.clone()));
            let lacks_variable = own.any(|change| change.after.iter().any(|it| matches!(it, Subject::Environment(_))));
            !lacks_variable && !self.gate.intents.is_overdue(now.mono)
        };
        let mut restarts = Vec::new();
        let start_is_safe = self.observed.build.start_is_safe();
        for PluginFault { plugin, fault, .. } in self.faults(plugin_stats) {
            if !fault.is_interruption() {
                continue;
            }
            let Some(restart) = self.sampling.decide_restart(&plugin, fault, start_is_safe, now.mono) else { continue };
            let plugins = DaemonPlugins::new(config, &self.observed, &self.last_applied, self.numbering);
            restarts.extend(plugins.restart(&plugin, restart == Restart::Reload && may_reload(&plugin)));
        }
        Needs { changes, restarts }
    }

    pub(super) fn has_overdue_stops(&self) -> bool {
        self.assignment.as_ref().is_some_and(|assignment| assignment.has_overdue_stops)
    }

    fn order_of(&self, changes: Vec<Change>, config: &DaemonConfig) -> ApplyRequest {
        let scope = read_back::read_back_scope(&changes, config, &self.observed);
        // A deletion that is delayed on its way could run into the next tick.
        let within = (changes.iter().any(Change::deletes_sets) && !self.has_overdue_stops()).then_some(DELETION_WINDOW);
        ApplyRequest { session: self.session, changes: changes.into(), scope, within, has_slow_plugin: false }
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
        self.gate.conflicts.on_in_sync();
        if !self.view.in_sync {
            self.view.in_sync = true;
            outcome.needs_replan = true;
            debug!("{} is as configured", self.name());
        }
    }
}
