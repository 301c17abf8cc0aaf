//! Builds the desired state of a daemon: its part of the configuration and of the plan, without what would harm it.

use std::sync::Arc;

use super::{ReconcileOutcome, Reconciler};
use crate::config::model::UpdaterMode;
use crate::controller::facts::update_schedule::UpdateSchedule;
use crate::desired::startup::log_rotation_interval;
use crate::desired::{
    Advertising, Assignment, DaemonConfig, IndexedCluster, Inventory, PluginWanted, Roles, Schedule, SetNaming,
    Withheld, has_per_log_levels, producers_to_delete, review,
};
use crate::ldmsd::Numbering;
use crate::report::catalog::events::daemons::Unsupported;
use crate::report::catalog::storage::SuspectedPolicies;
use crate::report::severity::GRACE_PERIOD;
use crate::util::{Name, Now};

impl Reconciler {
    /// Returns the configuration that the daemon should have now, and the objects that are left out of it. Adds warnings and deadlines to `outcome`.
    pub(super) fn desired_state(
        &mut self,
        site: &IndexedCluster,
        schedule: &UpdateSchedule,
        assignment: &Arc<Assignment>,
        suspected_policies: &SuspectedPolicies,
        outcome: &mut ReconcileOutcome,
        now: Now,
    ) -> (DaemonConfig, Vec<Withheld>) {
        let mut roles = self.roles(site, assignment, now);
        let mut config = site.daemon_config(self.name(), &roles, &self.observed);
        let to_delete =
            (!roles.boosts.is_empty()).then(|| producers_to_delete(&config, &self.observed, &self.last_applied));
        let to_stop = roles.assignment.stopped.iter().chain(&config.retired).chain(to_delete.into_iter().flatten());
        let (gate, context) = self.gate(site, schedule, now);
        if let Some(until) = gate.stop_priority.boosts_suspended_until(to_stop, context) {
            roles.boosts.clear();
            config = site.daemon_config(self.name(), &roles, &self.observed);
            outcome.requeue_by(until);
        }
        let left_out =
            self.view.producers.iter().filter(|(name, view)| view.is_left_out && assignment.advertised.contains(*name));
        config.left_out = left_out.map(|(name, _)| name.clone()).collect();
        let has_long_timers = config.keep_written_reconnects(&self.observed, &self.slow_reconnects.resolved);
        let taken_over_at = self.up_since + GRACE_PERIOD;
        config.tunes_timers = now.mono >= taken_over_at;
        outcome.requeue_by(
            (!config.tunes_timers && (has_long_timers || !config.advertised.is_empty())).then_some(taken_over_at),
        );
        self.is_shared = site.is_shared(self.name(), &self.observed);
        if self.is_shared {
            site.restrict_to_own_producers(self.name(), &mut config, &self.observed);
        }
        self.schedule_log_rotation(site, &mut config, outcome, now);
        self.adapt_to_version(&mut config, outcome);
        let version = self.observed.ldms_version(self.numbering);
        let withheld =
            config.withhold_hazards(version, self.observed.build.further_options(), &self.observed, &self.last_applied);
        let crashing = suspected_policies.iter().filter(|(_, each)| !each.is_on_trial);
        config.crashing_policies = crashing.map(|(policy, _)| policy.clone()).collect();
        config.policies.retain(|policy, _| !config.crashing_policies.contains(policy));

        config.stale_producers = self.moved_hosts.poll(&config, &self.observed, now.mono);
        outcome.requeue_by(self.moved_hosts.next_deadline());
        outcome.resolved_late.extend(self.moved_hosts.take_resolved_late());
        (config, withheld)
    }

    /// Updates the record of sent settings.
    pub(super) fn review_record(&mut self, config: &DaemonConfig, outcome: &mut ReconcileOutcome, now: Now) {
        self.note_found_plugins(config, outcome, now.mono);
        review(config, &self.observed, &mut self.last_applied, self.numbering);
    }

    /// Returns what the daemon should do in addition to what the configuration specifies.
    fn roles(&mut self, site: &IndexedCluster, assignment: &Arc<Assignment>, now: Now) -> Roles {
        let advertising = Advertising {
            advertisers: site.advertisers.get(self.name()).cloned().unwrap_or_default(),
            // maestro itself starts the producers that advertise themselves, each on one aggregator.
            auto_starts_producers: false,
        };
        Roles {
            assignment: self.reconnections.apply_to(assignment),
            to_prune: self.objects_to_remove(site),
            advertising: Some(advertising),
            boosts: self.boosts.due(now.mono),
            set_naming: self.set_naming(site),
        }
    }

    fn set_naming(&mut self, site: &IndexedCluster) -> SetNaming {
        if self.numbering != Numbering::V44 {
            return SetNaming::ByInstance;
        }
        let kept = self.kept_set_names.get_or_insert_default();
        site.review_set_names(&self.target.daemon, &self.observed, kept);
        SetNaming::ByLibrary { except: kept.clone() }
    }

    fn objects_to_remove(&mut self, site: &IndexedCluster) -> Inventory {
        let mut objects = self.to_prune.clone();
        // No ldmsd can delete a producer that has advertised itself.
        let is_advertised =
            |name: &Name| self.observed.producers.get(name).is_some_and(|producer| producer.is_advertised());
        objects.producers.retain(|name| !is_advertised(name));
        objects.advertisers.retain(|name| {
            let target = self.observed.producers.get(name).map(|found| format!("{}:{}", found.host, found.port));
            target.is_none_or(|target| !self.advertisers.leaving_endpoints.contains(&target))
        });
        objects.advertisers.extend(self.advertisers.select_restarts(
            site,
            &self.target.daemon,
            &self.view,
            &self.observed,
        ));
        objects
    }

    /// Sets when the current log file begins, and requeues the daemon for the next rotation.
    fn schedule_log_rotation(
        &self,
        site: &IndexedCluster,
        config: &mut DaemonConfig,
        outcome: &mut ReconcileOutcome,
        now: Now,
    ) {
        let options = site.cluster.daemons.get(self.name()).map(|daemon| &daemon.options);
        let Some(interval) = options.and_then(log_rotation_interval) else { return };
        let elapsed = now.wall.phase(interval);
        config.log_file_since_us = Some((now.wall - elapsed).as_micros());
        outcome.requeue_by(now.mono + interval - elapsed);
    }

    /// Avoids what the daemon's LDMS version cannot do, and warns of each deviation from the configuration.
    fn adapt_to_version(&mut self, config: &mut DaemonConfig, outcome: &mut ReconcileOutcome) {
        let mut warn = |setting: Unsupported| {
            outcome.events.extend(self.warnings.report_deviation(&self.target.daemon, setting));
        };
        if self.observed.build.line.crashes_on_push() {
            for wanted in &mut config.updaters {
                if matches!(wanted.mode, UpdaterMode::Push | UpdaterMode::OnChange) {
                    wanted.updater.mode = UpdaterMode::Pull;
                    warn(Unsupported::PushMode);
                }
            }
        }
        if self.numbering == Numbering::V44 {
            let has_negative_offset = |wanted: &PluginWanted| wanted.schedule.as_ref().is_some_and(Schedule::is_early);
            if config.plugins.values().any(has_negative_offset) {
                warn(Unsupported::NegativeOffset);
            }
            if has_per_log_levels(config) {
                warn(Unsupported::LogLevels);
            }
        }
    }
}
