//! Says what a daemon should be now: its part of the configuration and of the plan, without what would harm it.

use std::sync::Arc;
use std::time::Duration;

use super::{ReconcileOutcome, Reconciler};
use crate::arrival::PluginStats;
use crate::cluster::UpdaterMode;
use crate::desired::startup::log_rotation_interval;
use crate::desired::{
    Advertising, Assignment, DaemonConfig, PluginWanted, Roles, Schedule, Site, UpdaterWanted, has_levels_of_logs,
    is_shared, needing_restart, review,
};
use crate::facts::Fact;
use crate::ldmsd::Numbering;
use crate::notation::Name;
use crate::notation::time::{MonoTime, Now};

/// An aggregator that has taken a daemon's advertisement is known to be connected within this time.
const HEARD_WITHIN: Duration = Duration::from_millis(1_500);

impl Reconciler {
    pub(super) fn should_be(
        &mut self,
        site: &Site,
        assignment: &Arc<Assignment>,
        plugin_stats: &PluginStats,
        orders: &mut ReconcileOutcome,
        now: Now,
    ) -> DaemonConfig {
        let mut config = self.config(site, assignment, orders, now);
        self.leave_out_deadly(&mut config, plugin_stats, orders, now);
        review(&config, &self.observed, &mut self.last_applied, self.numbering);
        config.stale_addresses = self.moved.review(&config, &self.observed, now.mono);
        orders.requeue_by(self.moved.next_deadline());
        self.tell_of_needed_restart(&config, orders);
        config
    }

    fn config(
        &mut self,
        site: &Site,
        assignment: &Arc<Assignment>,
        orders: &mut ReconcileOutcome,
        now: Now,
    ) -> DaemonConfig {
        let advertising = Advertising {
            advertisers: site.advertisers.get(self.name()).cloned().unwrap_or_default(),
            // Maestro itself starts the producers that advertise themselves, each on one aggregator.
            starts_what_comes: false,
        };
        // No daemon deletes a producer that has advertised itself.
        let mut to_prune = self.to_prune.clone();
        let is_advertised = |name: &Name| self.observed.producers.get(name).is_some_and(|found| found.is_advertised());
        to_prune.producers.retain(|name| !is_advertised(name));
        // As they are wanted, they are started again when they have stopped.
        let refused = self.unheard_advertisers(site).filter(|(name, since)| self.is_refused(name, *since));
        to_prune.advertisers.extend(refused.map(|(name, _)| name.clone()));
        to_prune.advertisers.extend(self.take_cut_off(site));
        let roles = Roles {
            assignment: self.reconnections.applied_to(assignment),
            to_prune,
            advertising: Some(advertising),
            boosts: self.boosts.at(&self.observed, now),
        };
        orders.requeue_by(self.boosts.next_deadline());
        let mut config = site.daemon_config(self.name(), &roles, &self.observed);
        if is_shared(&self.observed) {
            site.keep_to_own(self.name(), &mut config, &self.observed);
        }
        let options = site.cluster.daemons.get(self.name()).map(|daemon| &daemon.options);
        if let Some(lasts) = options.and_then(log_rotation_interval) {
            let written = now.wall.phase(lasts);
            config.log_file_since_us = Some((now.wall - written).as_micros());
            orders.requeue_by(now.mono + lasts - written);
        }
        if self.observed.development_line {
            let pushing =
                |updater: &&mut UpdaterWanted| matches!(updater.mode, UpdaterMode::Push | UpdaterMode::OnChange);
            for updater in config.updaters.iter_mut().filter(pushing) {
                updater.updater.mode = UpdaterMode::Pull;
                let what = "pulls at the same interval where the configuration says push";
                self.do_otherwise(what, "its line of ldmsd dies of the first push", orders);
            }
        }
        if self.numbering == Numbering::V44 {
            let is_early = |wanted: &PluginWanted| wanted.schedule.as_ref().is_some_and(Schedule::is_early);
            if config.plugins.values().any(is_early) {
                let what = "samples at half of the interval where the configuration has a negative offset";
                self.do_otherwise(what, "ldmsd 4.4 would sample without pause", orders);
            }
            if has_levels_of_logs(&config) {
                let why = "ldmsd 4.4 has one level for all of its logs: set `log_level`";
                self.do_otherwise("does not get its `log_levels`", why, orders);
            }
        }
        config
    }

    /// Leaves out the storage policies that kill the daemon, or may.
    fn leave_out_deadly(
        &mut self,
        config: &mut DaemonConfig,
        plugin_stats: &PluginStats,
        orders: &mut ReconcileOutcome,
        now: Now,
    ) {
        let policies = config.policies.keys().cloned().collect();
        let schema = |policy: &Name| config.policies.get(policy)?.policy.schema.as_deref();
        let has_lists = |policy: &Name| schema(policy).is_some_and(|schema| plugin_stats.has_lists(schema));
        let (withheld, requeue_at) = self.suspects.withheld(&policies, has_lists, now.mono);
        config.policies.retain(|policy, _| !withheld.contains(policy));
        orders.requeue_by(requeue_at);
    }

    /// The advertisers of the daemon, each with the aggregator that it advertises the daemon to.
    fn advertisers<'a>(&self, site: &'a Site) -> impl Iterator<Item = (&'a Name, &'a Name)> + use<'a> {
        site.advertisers.get(self.name()).into_iter().flatten().filter_map(|(name, wanted)| {
            Some((name, site.relations.aggregator_at(&wanted.target.host, wanted.target.port)?))
        })
    }

    /// The advertisers to aggregators that have no connection to the daemon, each with since when that is known.
    pub(super) fn unheard_advertisers<'a>(&'a self, site: &'a Site) -> impl Iterator<Item = (&'a Name, MonoTime)> {
        self.advertisers(site).filter_map(|(name, aggregator)| Some((name, *self.deaf.get(aggregator)?)))
    }

    /// The advertisers whose connections their aggregators have ended, until they have stopped.
    fn take_cut_off(&mut self, site: &Site) -> Vec<Name> {
        let runs = |name: &Name| self.view.producers.get(name).is_some_and(|found| found.is_started);
        let cut_off =
            self.advertisers(site).filter(|(name, aggregator)| self.cut_off_by.contains(*aggregator) && runs(name));
        let (names, aggregators) = cut_off.map(|(name, aggregator)| (name.clone(), aggregator.clone())).unzip();
        self.cut_off_by = aggregators;
        names
    }

    /// Whether an advertiser goes on saying that it is connected, although the aggregator is known to have no connection.
    /// If it has been started anew in vain, that takes as long again as it has lasted.
    fn is_refused(&self, advertiser: &Name, deaf_since: MonoTime) -> bool {
        self.view.producers.get(advertiser).is_some_and(|found| {
            let connected = found.connection_since.map_or(deaf_since, |since| since.max(deaf_since));
            let lasts = HEARD_WITHIN.max(connected - deaf_since);
            found.is_connected && found.seen_at >= Some(connected + lasts)
        })
    }

    /// Tells once what a daemon of this line does in place of what the configuration says.
    fn do_otherwise(&mut self, what: &'static str, why: &str, orders: &mut ReconcileOutcome) {
        if self.otherwise.insert(what) {
            orders.facts.push(Fact::warning(format!("{} {what}", self.name())).because(why));
        }
    }

    fn tell_of_needed_restart(&mut self, config: &DaemonConfig, orders: &mut ReconcileOutcome) {
        let needing_restart = needing_restart(config, &self.last_applied, self.numbering);
        for kept in needing_restart.difference(&self.needs_restart) {
            let name = self.name();
            let what = format!("{kept} has left the configuration of {name}, which keeps it until it restarts");
            orders.facts.push(Fact::warning(what));
        }
        self.needs_restart = needing_restart;
    }
}
