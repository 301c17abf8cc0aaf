//! Routes the failure of an aggregator, from the first late reply until its group is queued for planning.
//!
//! When an aggregator hangs:
//!
//! 1. Its agent reports a late reply, which arrives at [`Controller::on_responsiveness_changed`]. [`SilentAggregator`]
//!    says how long it may only be busy.
//! 2. [`Controller::poll_failure_detector`] probes the downstream aggregator. Each response arrives at
//!    [`Controller::on_sets_listed`], which counts the polls that see the same fetch from the suspect in progress.
//!    After two such polls the fetch is *stuck*, and a third confirms that.
//! 3. [`FailureDetector::poll`] reads that evidence and returns a failure. [`Controller::mark_down`] queues the group.
//! 4. In the same call of `handle`, [`Controller::plan_group`] gives the producers to the other aggregators and
//!    requests boosts, and [`Controller::reconcile_daemon`] turns the new assignments into commands.
//! 5. The downstream group is planned in the next call, and again when a probe confirms the stuck fetch. That plan
//!    stops the producer for the hung aggregator, which makes room for the new owners' copies of its metric sets.
//! 6. The planner waits until the new owners have every producer, and moves those that they fail to collect. The
//!    failover is reported when the samples reach the last level.
//! 7. The return of the aggregator arrives at [`Controller::on_up`]. It still runs its old producers, so the planner
//!    stops them, and the downstream group then connects to it again.
//! 8. After the return delay, each producer goes home in a handover, and the downstream levels get a boost for its
//!    sets. Removing that updater is the last command.
//!
//! [`FailureDetector::poll`]: crate::controller::failure_detector::FailureDetector::poll

use super::effects::Urgency;
use crate::agent::{FailureKind, LATE_REPLY_AGE, Silence};
use crate::controller::Controller;
use crate::controller::cluster::views::DaemonViews;
use crate::controller::daemon::HealthChange;
use crate::controller::data_health::sample_flow;
use crate::controller::facts::contact::{AgentError, Contact};
use crate::controller::failover::last_delivery::LastDelivery;
use crate::controller::failover::patience::SilentAggregator;
use crate::controller::failure_detector::{self, Failure};
use crate::controller::first_fetch::{boosting, late_ticks, served_ticks};
use crate::controller::planning::plan_context;
use crate::controller::reporting::conditions::Location;
use crate::controller::state::Connection;
use crate::report::catalog::events::failover::AggregatorResponding;
use crate::report::{ClusterEvent, DownReason};
use crate::util::{MonoTime, Name, Now};

impl Controller {
    /// Handles a change in how a connected aggregator responds: a reply is late, has timed out, or has finally arrived.
    pub(super) fn on_responsiveness_changed(&mut self, daemon: &Name, silence: Silence, now: Now) {
        match silence {
            Silence::Late => self.record_silence(daemon, now),
            Silence::Overdue(reason) => {
                self.record_silence(daemon, now);
                if let Some(reconciler) = self.state.daemons.get_mut(daemon) {
                    reconciler.on_overdue(&reason);
                }
                let error = AgentError { reason, kind: FailureKind::Other, is_connected: true };
                failure_detector::on_timeout(&self.state.site, &mut self.state.daemons, daemon, error, now.mono);
            }
            Silence::Recovered => {
                if self.state.daemons.contact(daemon).has_timed_out() {
                    self.plan_group_soon(daemon, "is responding again", now);
                }
                let event = self.end_of_silence(daemon, now);
                self.fetch_again_after_silence(daemon, now);
                if let Some(reconciler) = self.state.daemons.get_mut(daemon).filter(|daemon| daemon.is_up()) {
                    reconciler.on_responding(now.mono);
                    if reconciler.is_boosted() {
                        self.scheduler.reconcile_first(daemon, "it has been silent under a temporary updater");
                    }
                }
                self.emit(event);
            }
        }
    }

    fn record_silence(&mut self, daemon: &Name, now: Now) {
        let since = now.mono - LATE_REPLY_AGE;
        if let Some(silence) = SilentAggregator::new(&self.state, daemon, since, now).map(|silent| silent.silence()) {
            self.failure_detector.on_silent(&mut self.state.daemons, daemon, silence);
        }
    }

    /// Handles the first response of an aggregator on a new connection.
    pub(super) fn on_first_response(&mut self, daemon: &Name, now: Now) {
        self.fetch_again_after_silence(daemon, now);
        if let Some(reconciler) = self.state.daemons.get_mut(daemon) {
            reconciler.on_first_response(now.mono);
        }
    }

    fn fetch_again_after_silence(&mut self, daemon: &Name, now: Now) {
        if late_ticks::is_shown_by_silence(&self.state, daemon, now) {
            self.apply_boosts(boosting::for_late_tick(&self.state, daemon), now);
        }
    }

    /// Returns the event for a silence that ends now, if its start was reported or it may have cost samples.
    pub(super) fn end_of_silence(&self, daemon: &Name, now: Now) -> Option<ClusterEvent> {
        let contact = self.state.daemons.contact(daemon);
        let silence = contact.silence().filter(|_| contact.has_timed_out())?;
        let has_own_producers =
            self.state.planner_of(daemon).is_some_and(|planner| !planner.owned_by(daemon).is_empty());
        let may_have_lost = has_own_producers
            && silence.proof.is_none()
            && SilentAggregator::new(&self.state, daemon, silence.since, now)
                .is_some_and(|silent| silent.may_have_lost_samples());
        let group = silence.warned_group().or(self.state.site.relations.group_of(daemon).filter(|_| may_have_lost))?;
        let event = ClusterEvent::from(AggregatorResponding { group: group.clone(), aggregator: daemon.clone() });
        Some(event.with_possible_loss_in_silence(may_have_lost))
    }

    /// Handles the loss of a connection, or a failed attempt to connect.
    pub(super) fn on_disconnected(&mut self, daemon: &Name, reason: DownReason, kind: FailureKind, now: Now) {
        if self.dismiss_first_attempt(daemon, &reason, kind, now) {
            return;
        }
        if reason.may_be_alive() {
            self.record_silence(daemon, now);
        }
        if matches!(&reason, DownReason::Unreachable(cause) if !cause.is_unanswered())
            && let Some(reconciler) = self.state.daemons.get_mut(daemon)
        {
            reconciler.on_unreachable();
        }
        let error = AgentError { reason, kind, is_connected: false };
        let failure =
            failure_detector::on_disconnected(&self.state.site, &mut self.state.daemons, daemon, error, now.mono);
        if let Some(failure) = failure {
            self.mark_down(failure, now);
        }
    }

    /// Returns whether a failed attempt says nothing about a daemon that this instance has never reached: the fault is
    /// on maestro's own host, or an aggregator may only be busy.
    fn dismiss_first_attempt(&mut self, daemon: &Name, reason: &DownReason, kind: FailureKind, now: Now) -> bool {
        if !matches!(self.state.daemons.contact(daemon), Contact::Unknown) {
            return false;
        }
        let local = self.health_events.local_failure(reason, kind, now.mono);
        let may_be_busy = || {
            let group = self.state.site.relations.group_of(daemon)?;
            let context = plan_context::for_group(&self.state, self.plan_inputs(), group, now)?;
            Some(self.state.planners.get(group)?.excuses_silence(context, reason))
        };
        if local.is_none() && may_be_busy() != Some(true) {
            return false;
        }
        self.conditions.add(Location::Daemon(daemon.clone()), local.into_iter().collect(), now.mono);
        if let Some(reconciler) = self.state.daemons.get_mut(daemon) {
            reconciler.on_inconclusive_attempt();
        }
        true
    }

    /// Marks the aggregators that have failed as down. Asks the downstream aggregators whether samples still arrive
    /// from those that are unresponsive or have just failed.
    pub(crate) fn poll_failure_detector(&mut self, now: Now) {
        let verdicts = self.failure_detector.poll(&self.state.site, &mut self.state.daemons, now.mono);
        for failure in verdicts.failures {
            self.mark_down(failure, now);
        }
        self.emit(verdicts.warnings);
        for suspect in &verdicts.new_suspects {
            self.apply_boosts(boosting::for_suspect(&self.state, suspect, now.mono), now);
        }
        for (suspect, since) in verdicts.to_probe {
            for connection in self.state.connections_to(&suspect) {
                self.probe_downstream_aggregator(connection, since);
            }
        }
    }

    /// Queries a downstream aggregator about a producer that has been unresponsive since `since`.
    fn probe_downstream_aggregator(&mut self, connection: Connection, since: MonoTime) {
        let sets = sample_flow::evidence_sets(&self.state, &connection, since);
        self.query_sets(&connection.aggregator, sets, Urgency::Immediately);
    }

    /// Marks a daemon as down. The group of an aggregator is planned without delay.
    pub(super) fn mark_down(&mut self, failure: Failure, now: Now) {
        let daemon = &failure.daemon;
        let AgentError { reason, kind, is_connected } = failure.error;
        self.crash_loops.on_down(&self.state, daemon, failure.since, now);
        if reason.may_be_alive() {
            self.store_failover.on_silent_failure(&self.state, daemon, now.mono);
        }
        let served_until = served_ticks::at_failure(&self.state, daemon, failure.since, now);
        let Some(reconciler) = self.state.daemons.get_mut(daemon) else { return };
        if reconciler.is_up() {
            reconciler.set_served_until(served_until);
        }
        let is_reported = self.health_events.on_down(&reason, kind);
        let accepts_connections = reason.cause().is_unanswered();
        let mut outcome = reconciler.on_down(reason, kind, now);
        if !is_reported && matches!(outcome.health_change, Some(HealthChange::Down(..))) {
            outcome.health_change = None;
        }
        let copies = reconciler.take_copies();
        if let Some(before) = LastDelivery::at_failure(&self.state, daemon, copies, failure.since, now) {
            self.failovers.begin(daemon, before);
        }
        self.conditions.on_daemon_down(daemon, accepts_connections);
        if !outcome.explanations.is_empty() {
            self.crash_loops.forget(daemon);
            self.conditions.add(Location::Daemon(daemon.clone()), std::mem::take(&mut outcome.explanations), now.mono);
        }
        if outcome.needs_replan {
            self.crash_loops.on_member_lost(&self.state, daemon, now.mono);
            self.scheduler.plan_group_now(&self.state, daemon, "is down", now.mono);
        }
        self.checkpoint.open_failover(daemon);
        self.record_outage(daemon);
        self.apply_observation(daemon, outcome, now);
        // The agent would otherwise keep waiting on the unresponsive connection.
        if is_connected {
            self.restart_agent(daemon);
        }
    }

    /// Records in the checkpoint which failovers need no further action from any maestro instance.
    pub(crate) fn close_failovers(&mut self) {
        self.failovers.end_without_takeover(&self.state);
        self.checkpoint.close_failovers(|aggregator| self.failovers.is_over(&self.state, aggregator));
    }

    /// Drains the aggregators that cannot store, and ends the drains of those that have recovered.
    pub(crate) fn poll_store_failover(&mut self, now: Now) {
        let skipping = self.arrival_monitor.skipping_aggregators();
        let writing_of = |store: &Name| self.arrival_monitor.writing_of(store);
        let Some(failing) = self.store_failover.poll(&self.state, skipping, writing_of, now) else { return };
        for aggregator in self.state.drains.set_store_failures(failing, now.wall) {
            self.scheduler.plan_group_now(&self.state, &aggregator, "cannot store, or can store again", now.mono);
        }
    }

    /// Reconnects to the daemons whose crash-loop backoff has ended.
    pub(crate) fn poll_crash_loops(&mut self, now: Now) {
        for daemon in self.crash_loops.poll(now.mono) {
            self.restart_agent(&daemon);
        }
    }
}
