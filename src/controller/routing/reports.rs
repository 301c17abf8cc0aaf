//! Dispatches the reports of this maestro instance's agents, and the publications of other instances.

use std::net::IpAddr;
use std::time::Duration;

use crate::agent::{Observed, Report};
use crate::controller::advertisements::Reception;
use crate::controller::daemon::AgentSession;
use crate::controller::view::Health;
use crate::controller::{Controller, SourceView, exemptions, subscriptions};
use crate::util::{Name, Now};

impl Controller {
    pub(in crate::controller) fn on_agent_report(&mut self, daemon: &Name, mut report: Report, now: Now) {
        let Some(reconciler) = self.state.daemons.get_mut(daemon) else { return };
        let event = reconciler.strip_name_prefix(&mut report, &self.state.site, &self.state.settings.cluster);
        self.emit_about(daemon, event);
        match report {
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
            Report::Silence(silence) => self.on_responsiveness_changed(daemon, silence, now),
            Report::Down { reason, kind } => self.on_disconnected(daemon, reason, kind, now),
        }
    }

    /// Handles a daemon that is connected, authenticated and completely observed.
    fn on_up(&mut self, daemon: &Name, session: AgentSession, addresses: Vec<IpAddr>, observed: Observed, now: Now) {
        self.health_events.on_up();
        let Some(reconciler) = self.state.daemons.get(daemon) else { return };
        let has_restarted = reconciler.has_restarted(session.pid, observed.cfg_cntr);
        let crash_loop = self.crash_loops.on_up(&self.state, daemon, has_restarted, now.mono);

        let Some(reconciler) = self.state.daemons.get_mut(daemon) else { return };
        if let Some(warning) = crash_loop {
            reconciler.on_crash_backoff();
            self.record_outage(daemon);
            self.emit([warning]);
            return;
        }
        let was_down = reconciler.view().health == Health::Down;
        let down_since = if was_down { reconciler.view().since.map(|since| now.wall_at(since)) } else { None };
        let has_moved = reconciler.update_addresses(addresses, now);
        let outcome = reconciler.on_up(session, observed, &self.state.site, now);

        self.record_outage(daemon);
        self.scheduler.plan_group_now(&self.state, daemon, "is up", now.mono);
        self.apply_observation(daemon, outcome, now);
        if exemptions::ends_drain(&self.state, daemon, has_restarted, down_since) {
            self.checkpoint.end_drain(daemon);
        }
        self.clear_suspicion(daemon);
        if was_down {
            self.probe_for_dead_connections(daemon, now);
        }
        if was_down || has_restarted {
            self.on_source_returned(daemon, now);
        }
        if has_moved {
            self.on_host_moved(daemon, Duration::ZERO, now);
        }
    }

    /// Handles what another maestro instance has published about one of its daemons, with the effects of a local
    /// report.
    pub(in crate::controller) fn on_peer_report(&mut self, daemon: &Name, source: SourceView, now: Now) {
        let changes = source.changes_since(self.state.daemons.remote(daemon));
        let previous = self.state.daemons.set_remote(daemon, source, now.mono);
        // The other instance may have learned first that the daemon is now its own. It does not publish again.
        if self.state.daemons.manages(daemon) {
            return;
        }
        self.queue_advertisers(daemon, &Reception::in_view(&previous.unwrap_or_default()), now);
        if let Some(moved_at) = changes.moved_at {
            self.on_host_moved(daemon, now.wall - moved_at, now);
        }
        if changes.has_enabled_services {
            self.on_services_enabled(daemon, &[], now);
        }
        if changes.has_begun_listening {
            self.on_accepting_advertisements(daemon, now);
        }
        if changes.has_returned {
            self.on_source_returned(daemon, now);
            self.probe_for_dead_connections(daemon, now);
        }
        self.plan_dependent_groups(daemon, now);
    }
}
