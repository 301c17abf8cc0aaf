//! Routes the bulletins that maestro instances exchange.

use crate::controller::facts::view::Reception;
use crate::controller::facts::view::SourceView;
use crate::controller::instances::bulletin::{Bulletin, Cohort};
use crate::controller::{Action, Controller};
use crate::util::{Name, Now};

impl Controller {
    /// Handles what another maestro instance has published.
    pub(crate) fn on_bulletin(&mut self, member: Name, bulletin: Bulletin, now: Now) {
        match bulletin {
            Bulletin::Source { daemon, source: Some(source) } => self.on_remote_source(&daemon, source, now),
            Bulletin::Cohort { cohort: Some(cohort), .. } => self.on_remote_cohort(cohort, now),
            Bulletin::Plugins(Some(plugins)) => self.state.plugin_stats.learn(plugins),
            Bulletin::Findings(findings) => self.conditions.set_remote(member, findings.unwrap_or_default()),
            // The last known state stands until the next instance of these daemons reports.
            Bulletin::Source { .. } | Bulletin::Cohort { .. } | Bulletin::Plugins(None) => {}
        }
    }

    fn on_remote_cohort(&mut self, cohort: Cohort, now: Now) {
        for (daemon, report) in cohort.into_reports() {
            let known = self.state.daemons.remote(&daemon);
            if known.is_none_or(|known| known.down != report.profile.down) {
                let source = SourceView { down: report.profile.down.clone(), ..known.cloned().unwrap_or_default() };
                self.on_remote_source(&daemon, source, now);
            }
            if self.state.daemons.reports_mut().set_remote(&daemon, report) {
                self.on_report_changed(&daemon, now);
            }
        }
    }

    /// Stores the view of another maestro instance's daemon, with the effects of a local report.
    fn on_remote_source(&mut self, daemon: &Name, source: SourceView, now: Now) {
        let changes = source.changes_since(self.state.daemons.remote(daemon));
        let previous = self.state.daemons.set_remote(daemon, source, now.mono);
        // The other instance may have learned first that the daemon is now its own. It does not publish again.
        if self.state.daemons.manages(daemon) {
            return;
        }
        self.queue_advertisers(daemon, &Reception::in_view(&previous.unwrap_or_default()), now);
        if let Some(moved_at) = changes.moved_at {
            self.on_host_moved(daemon, now.wall - moved_at, changes.has_returned, now);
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
        self.queue_collectors_if_resolved(daemon, now);
    }

    /// Publishes what has changed about the daemons of this maestro instance.
    pub(crate) fn publish_changes(&mut self, now: Now) {
        let state = &mut self.state;
        // A single instance has no readers. A suspended instance publishes everything when it resumes.
        if self.assigned_shard.daemons.is_none() || self.assigned_shard.is_suspended {
            state.daemons.reports_mut().discard_changes();
            return;
        }
        let bulletins = state.daemons.reports_mut().poll(now.mono).into_iter();
        let plugins = state.plugin_stats.take_changed().map(|plugins| Bulletin::Plugins(Some(plugins)));
        let findings = self.conditions.take_changed().map(|findings| Bulletin::Findings(Some(findings)));
        self.actions.extend(bulletins.chain(plugins).chain(findings).map(Action::Publish));
    }
}
