//! Routes the failure of an aggregator, from the first late reply until its group is queued for planning.
//!
//! When an aggregator hangs:
//!
//! 1. Its agent reports a late reply, which arrives at [`Controller::on_silence`].
//! 2. [`Controller::poll_failure_detector`] probes the downstream aggregator. Each response arrives at
//!    [`Controller::on_sets_listed`], which records whether the fetch from the suspect is stuck.
//! 3. [`FailureDetector::poll`] reads that evidence and returns a failure. [`Controller::mark_down`] queues the group.
//! 4. In the same call of `handle`, [`Controller::plan_group`] gives the producers to the other aggregators, and requests
//!    boosts. It also queues the downstream group, whose plan stops the producer for the hung aggregator.
//! 5. [`Controller::reconcile_daemon`] turns each new assignment into commands.

use super::effects::Urgency;
use crate::agent::{DownReason, FailureKind, Silence};
use crate::controller::Controller;
use crate::controller::failure_detector::{Failure, FailureDetector, Timeout};
use crate::controller::state::Connection;
use crate::notation::{MonoTime, Name, Now};

impl Controller {
    /// Handles a late reply, a timeout or a belated response on a connection that is still open.
    pub(super) fn on_silence(&mut self, daemon: &Name, silence: Silence, now: Now) {
        let is_watched = FailureDetector::watches(&self.state.site, &self.state.daemons, daemon);
        match silence {
            Silence::Late if is_watched => self.failure_detector.on_late_reply(daemon, now.mono),
            Silence::Overdue(reason) if is_watched => {
                let timeout = Timeout { reason, kind: FailureKind::Other, is_connected: true };
                self.failure_detector.on_timeout(&self.state.site, &self.state.daemons, daemon, timeout, now.mono);
            }
            Silence::Late | Silence::Overdue(_) => {}
            Silence::Recovered => self.clear_suspicion(daemon),
        }
    }

    /// Handles the loss of a connection, or a failed attempt to connect. A timeout of an aggregator needs a verdict.
    pub(super) fn on_disconnected(&mut self, daemon: &Name, reason: DownReason, kind: FailureKind, now: Now) {
        if reason.may_be_alive() && FailureDetector::watches(&self.state.site, &self.state.daemons, daemon) {
            let timeout = Timeout { reason, kind, is_connected: false };
            self.failure_detector.on_timeout(&self.state.site, &self.state.daemons, daemon, timeout, now.mono);
        } else {
            self.failure_detector.forget(daemon);
            self.mark_down(daemon, reason, kind, now.mono, now);
        }
    }

    pub(super) fn clear_suspicion(&mut self, daemon: &Name) {
        let event = self.failure_detector.on_response(daemon);
        self.emit(event);
    }

    /// Marks the aggregators as down that have failed, and probes downstream about the other suspects.
    pub(in crate::controller) fn poll_failure_detector(&mut self, now: Now) {
        let verdicts = self.failure_detector.poll(&self.state.site, &self.state.daemons, now.mono);
        for Failure { aggregator, timeout, since } in verdicts.failures {
            self.mark_down(&aggregator, timeout.reason, timeout.kind, since, now);
            // The agent would otherwise keep waiting on the unresponsive connection.
            if timeout.is_connected {
                self.restart_agent(&aggregator);
            }
        }
        self.emit(verdicts.warnings);
        for suspect in verdicts.to_probe {
            for Connection { aggregator, producer } in self.state.connections_to(&suspect) {
                self.probe_samples(&aggregator, &[producer], Urgency::Immediately);
            }
        }
    }

    /// Marks a daemon as down, which has not worked since `since`. The group of an aggregator is planned without delay.
    fn mark_down(&mut self, daemon: &Name, reason: DownReason, kind: FailureKind, since: MonoTime, now: Now) {
        let Some(reconciler) = self.state.daemons.get_mut(daemon) else { return };
        let is_reported = self.health_events.on_down(&reason, kind);
        let mut outcome = reconciler.on_down(reason, kind, now);
        if !is_reported {
            outcome.health_event = None;
        }
        let copies = reconciler.take_copies();
        self.gap_tracker.on_down(&self.state, daemon, copies, since, now);
        self.crash_loops.on_down(daemon, now.mono);
        self.conditions.on_daemon_down(daemon);
        if outcome.needs_replan {
            self.crash_loops.on_member_lost(&self.state, daemon, now.mono);
            self.scheduler.plan_group_of(&self.state, daemon, "is down", now.mono);
        }
        self.apply_observation(daemon, outcome, now);
    }

    /// Drains the aggregators that cannot store, and ends the drains of those that have recovered.
    pub(in crate::controller) fn poll_store_failover(&mut self, now: Now) {
        let Some(failing) = self.store_failover.poll(&self.state, now) else { return };
        for aggregator in self.state.drains.set_store_failures(failing, now.wall) {
            self.scheduler.plan_group_of(&self.state, &aggregator, "cannot store, or can store again", now.mono);
        }
    }

    /// Reconnects to the daemons whose crash-loop backoff has ended.
    pub(in crate::controller) fn poll_crash_loops(&mut self, now: Now) {
        for daemon in self.crash_loops.poll(now.mono) {
            self.restart_agent(&daemon);
        }
    }
}
