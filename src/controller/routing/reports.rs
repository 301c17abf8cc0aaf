//! Dispatches the reports of this maestro instance's agents.

use std::net::IpAddr;
use std::time::Duration;

use crate::agent::{Observed, Outcome, Report, Unreadable};
use crate::controller::cluster::views::DaemonViews;
use crate::controller::configuration::exemptions;
use crate::controller::daemon::AgentSession;
use crate::controller::facts::contact::Health;
use crate::controller::facts::finding::Finding;
use crate::controller::repairs::subscriptions;
use crate::controller::reporting::conditions::Location;
use crate::controller::{Action, Controller};
use crate::report::catalog::ldms_versions::StateUnreadable;
use crate::util::{Name, Now};

impl Controller {
    pub(crate) fn on_agent_report(&mut self, daemon: &Name, mut report: Report, now: Now) {
        let Some(reconciler) = self.state.daemons.get_mut(daemon) else { return };
        if self.state.is_overloaded {
            reconciler.expect_late_report(now);
        }
        match &report {
            // A slow listing may have begun before a tick, and then does not show that the tick is over.
            Report::Sets { collected, .. } => reconciler.on_heard(now.mono - collected.latency),
            Report::Observed { .. } | Report::Done { .. } => reconciler.on_heard(now.mono),
            _ => {}
        }
        let event = reconciler.strip_name_prefix(&mut report, &self.state.site, &self.state.settings.cluster);
        self.emit_about(daemon, event);
        match report {
            Report::FirstResponse => self.on_first_response(daemon, now),
            Report::Up { session, pid, addresses, numbering, observed } => {
                self.on_up(daemon, AgentSession { id: session, pid, numbering }, addresses, *observed, now);
            }
            Report::Observed { session, observed } => {
                let subscriptions = subscriptions::pending_subscription_commands(&self.state, daemon);
                let Some(reconciler) = self.state.daemons.get_mut(daemon) else { return };
                let outcome = reconciler.on_observed(session, *observed, subscriptions, now);
                self.apply_observation(daemon, outcome, now);
            }
            Report::Done { session, outcomes, observed } => {
                let has_subscribers = subscriptions::has_subscribers(&self.state, daemon);
                let Some(reconciler) = self.state.daemons.get_mut(daemon) else { return };
                let outcome = reconciler.on_order_done(session, outcomes, *observed, has_subscribers, now);
                self.apply_observation(daemon, outcome, now);
            }
            Report::Sets { session, collected } => self.on_sets_listed(daemon, session, collected, now),
            Report::Metrics(list) => {
                self.arrival_monitor.on_metrics_read(list, now.mono);
                self.queue_stores(now);
            }
            Report::Written(bytes) => {
                let loss = self.arrival_monitor.on_written_read(&self.state, daemon, bytes, now);
                self.emit(loss);
            }
            Report::Counts(counts) => self.on_messages_counted(daemon, &counts),
            Report::Silence(silence) => self.on_responsiveness_changed(daemon, silence, now),
            Report::Unreadable { outcomes, cause } => self.on_unreadable(daemon, outcomes, *cause, now),
            Report::Down { reason, kind } => self.on_disconnected(daemon, reason, kind, now),
        }
    }

    /// Handles a daemon whose state cannot be read. Its earlier findings are unknown too.
    fn on_unreadable(&mut self, daemon: &Name, results: Vec<Outcome>, cause: Unreadable, now: Now) {
        let Some(reconciler) = self.state.daemons.get_mut(daemon) else { return };
        let outcome = reconciler.on_unreadable(results, now);
        let Unreadable { query, problem } = cause;
        let finding = Finding::new(move |all| StateUnreadable {
            daemons: all.places,
            query: query.to_owned(),
            problem: problem.clone(),
        });
        self.conditions.replace(Location::Daemon(daemon.clone()), vec![finding.without_delay()], now.mono);
        self.apply_observation(daemon, outcome, now);
    }

    /// Handles a daemon that is connected, authenticated and completely observed.
    fn on_up(&mut self, daemon: &Name, session: AgentSession, addresses: Vec<IpAddr>, observed: Observed, now: Now) {
        self.health_events.on_up(&addresses);
        self.conditions.on_daemon_up(daemon);
        let end_of_silence = self.end_of_silence(daemon, now);
        let was_silent = self.state.daemons.contact(daemon).has_timed_out();
        let Some(reconciler) = self.state.daemons.get(daemon) else { return };
        let has_restarted = reconciler.has_restarted(session.pid, observed.cfg_cntr);
        let crash_loop = self.crash_loops.on_up(&self.state, daemon, has_restarted, now.mono);

        let Some(reconciler) = self.state.daemons.get_mut(daemon) else { return };
        if let Some(warning) = crash_loop {
            reconciler.on_crash_backoff();
            self.record_outage(daemon);
            self.update_report(daemon, false, now);
            self.emit([warning]);
            return;
        }
        let was_down = reconciler.view().contact.is_down();
        if reconciler.view().contact.health() == Health::Unknown && self.checkpoint.record_of(daemon).is_some() {
            self.arrival_monitor.on_adopted();
        }
        let down_since = if was_down { reconciler.view().since.map(|since| now.wall_at(since)) } else { None };
        // This includes an outage that only the checkpoint shows.
        let had_outage = reconciler.view().outage.is_some();
        if has_restarted && !self.state.drains.is_in_maintenance(daemon) {
            reconciler.count_restart(now);
        }
        let has_moved = reconciler.update_addresses(addresses, now);
        let outcome = reconciler.on_up(session, observed, &self.state.site, now);

        if has_restarted {
            self.checkpoint.open_failover(daemon);
        }
        self.record_outage(daemon);
        self.scheduler.plan_group_now(&self.state, daemon, "is up", now.mono);
        self.apply_observation(daemon, outcome, now);
        if let Some(drain) = exemptions::ended_drain(&self.state, daemon, has_restarted, down_since) {
            self.actions.push(Action::EndDrain { daemon: daemon.clone(), drain });
        }
        self.emit(end_of_silence);
        if had_outage || was_silent {
            self.probe_for_dead_connections(daemon, now);
        }
        if was_down || has_restarted {
            self.on_source_returned(daemon, now);
        }
        if has_moved {
            self.on_host_moved(daemon, Duration::ZERO, has_restarted, now);
        }
    }
}
