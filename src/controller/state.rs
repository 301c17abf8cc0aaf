//! The state that all components of the controller read. Only [`crate::controller::routing`] changes it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use crate::config::model::{AggregatorGroup, Producer, StoragePolicy, schema_matcher};
use crate::controller::cluster::daemons::{Daemons, Shard};
use crate::controller::cluster::downstream::{Edges, Hop, Owners, collectors, hops_from};
use crate::controller::cluster::set_counts::SetCounts;
use crate::controller::cluster::views::DaemonViews;
use crate::controller::daemon::{Reconciler, Rescheduled, recorded_owners};
use crate::controller::facts::copies::SetCopy;
use crate::controller::facts::drains::Drains;
use crate::controller::facts::sampler_report::SetReport;
use crate::controller::facts::settings::Settings;
use crate::controller::facts::update_schedule::{Due, UpdateSchedule};
use crate::controller::facts::view::{CollectionState, SetTiming};
use crate::controller::group::GroupPlanner;
use crate::controller::instances::report_table::PUBLISH_INTERVAL;
use crate::controller::sampling::PluginStats;
use crate::desired::{Assignment, IndexedCluster, Subject};
use crate::ldmsd::Expectation;
use crate::ldmsd::decomposition::Decompositions;
use crate::report::status::Refusal;
use crate::util::{MonoTime, Name, NameSet, Now};

/// The configuration in effect, the state of the daemons, and the plans of the groups.
#[derive(Debug, Default)]
pub(super) struct ClusterState {
    pub(super) settings: Settings,
    /// The cluster in effect ([`crate::controller::configuration::effective`]), with its lookup tables. It is the only topology that components
    /// see, and its producers are of all kinds: configured, split and advertised.
    pub(super) site: IndexedCluster,
    pub(super) schedule: UpdateSchedule,
    pub(super) shard: Shard,
    pub(super) drains: Drains,
    /// The aggregators on maestro's own host whose disks are full or read-only.
    pub(super) full_disks: NameSet,
    pub(super) daemons: Daemons,
    /// The planners of the groups that this maestro instance manages, by group name.
    pub(super) planners: BTreeMap<Name, GroupPlanner>,
    pub(super) plugin_stats: PluginStats,
    pub(super) decompositions: Decompositions,
    /// The observations of daemons may be seconds older than their times say.
    pub(super) is_overloaded: bool,
    /// When the last overload ended.
    pub(super) caught_up_at: Option<MonoTime>,
}

/// The connection from an aggregator to one of its producers.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Connection {
    pub(super) aggregator: Name,
    pub(super) producer: Name,
}

impl Connection {
    pub(super) fn new(aggregator: &Name, producer: &Name) -> Connection {
        Connection { aggregator: aggregator.clone(), producer: producer.clone() }
    }
}

impl From<Hop<'_>> for Connection {
    fn from(hop: Hop<'_>) -> Connection {
        Connection::new(hop.aggregator, hop.producer)
    }
}

impl Owners for ClusterState {
    fn owner_of(&self, group: &Name, producer: &Name) -> Option<&Name> {
        self.planners.get(group)?.owners().get(producer)
    }

    fn owned_by(&self, aggregator: &Name) -> Vec<&Name> {
        self.planner_of(aggregator).map_or_default(|planner| planner.owned_by(aggregator))
    }
}

impl ClusterState {
    pub(super) fn group(&self, name: &Name) -> Option<&AggregatorGroup> {
        self.site.cluster.groups.get(name)
    }

    /// Returns the aggregators of a group; none if the group does not exist.
    pub(super) fn members(&self, group: &Name) -> &[Name] {
        self.group(group).map_or(&[], |group| &group.aggregators)
    }

    pub(super) fn is_aggregator(&self, daemon: &Name) -> bool {
        self.site.relations.group_of(daemon).is_some()
    }

    /// Returns the state of a daemon, if it is an aggregator and this maestro instance manages it.
    pub(super) fn aggregator(&self, name: &Name) -> Option<&Reconciler> {
        if self.is_aggregator(name) { self.daemons.get(name) } else { None }
    }

    /// Returns the planner of an aggregator's group, if this maestro instance manages the group.
    pub(super) fn planner_of(&self, aggregator: &Name) -> Option<&GroupPlanner> {
        self.planners.get(self.site.relations.group_of(aggregator)?)
    }

    /// Returns the current assignment of a daemon: an empty one for a sampler, and `None` for an aggregator without a
    /// plan.
    pub(super) fn assignment_of(&self, daemon: &Name) -> Option<Arc<Assignment>> {
        if self.is_aggregator(daemon) { self.planner_of(daemon)?.assignment_of(daemon) } else { Some(Arc::default()) }
    }

    /// Returns whether an aggregator is up and has producers to collect or to hand over.
    pub(super) fn has_work(&self, aggregator: &Name) -> bool {
        self.daemons.is_up(aggregator) && self.planner_of(aggregator).is_some_and(|plan| plan.has_work(aggregator))
    }

    /// Returns whether a daemon is an aggregator, and no other member of its group is up.
    pub(super) fn is_last_of_group(&self, daemon: &Name) -> bool {
        let Some(group) = self.site.group_of(daemon) else { return false };
        !group.aggregators.iter().any(|other| other != daemon && self.daemons.is_up(other))
    }

    /// Returns whether a producer is started on any aggregator of a group that is up.
    pub(super) fn is_running(&self, group: &Name, producer: &Name) -> bool {
        self.members(group).iter().any(|aggregator| self.daemons.running(aggregator, producer).is_some())
    }

    /// Returns whether a daemon is a sampler that the operator has drained.
    pub(super) fn is_drained_sampler(&self, daemon: &Name) -> bool {
        self.drains.commanded_drain(daemon).is_some() && !self.is_aggregator(daemon)
    }

    /// Returns the groups whose aggregators are producers of `group`. A group may occur more than once.
    pub(super) fn upstream_groups<'a>(&'a self, group: &Name) -> impl Iterator<Item = &'a Name> + use<'a> {
        let config = self.group(group);
        let producers = self.site.aggregators_below(group).into_iter().flatten();
        producers.filter_map(move |producer| self.site.relations.group_of(&config?.producers.get(producer)?.daemon))
    }

    /// Returns the groups that collect from the aggregators of `group`. A group may occur more than once.
    pub(super) fn downstream_groups<'a>(&'a self, group: &Name) -> impl Iterator<Item = &'a Name> + use<'a> {
        self.members(group).iter().flat_map(|aggregator| self.site.relations.groups_above(aggregator))
    }

    pub(super) fn set_counts(&self) -> SetCounts<'_> {
        SetCounts { site: &self.site, views: &self.daemons, owners: self }
    }

    /// Returns how far the aggregators upstream and downstream of a daemon are with a change of offsets, if the daemon
    /// has an old offset itself.
    pub(super) fn other_levels_rescheduled(&self, daemon: &Name, now: Now) -> Rescheduled {
        let is_affected = self.daemons.get(daemon).is_some_and(|daemon| daemon.has_old_offset(&self.site));
        let Some(group) = self.site.relations.group_of(daemon).filter(|_| is_affected) else {
            return Rescheduled::Always;
        };
        let mut groups = self.site.groups_downstream_of(self.members(group));
        groups.extend(self.site.relations.all_upstream_groups(group));
        let others = groups.into_iter().flat_map(|group| self.members(group)).filter_map(|name| self.daemons.get(name));
        others.filter(|other| other.is_up()).map(|other| other.rescheduled(&self.site, now)).max().unwrap_or_default()
    }

    /// Updates the ticks at which stores on the development branch fetch, although the configuration no longer has them.
    pub(super) fn update_outdated_ticks(&mut self) {
        let mut outdated = BTreeSet::new();
        for (name, group) in &self.site.cluster.groups {
            let members = group.aggregators.iter().filter_map(|member| self.daemons.get(member));
            // A policy may outlast its configuration, and a daemon its connection to maestro.
            let fragile = members.filter(|member| member.observed().is_fragile_store());
            let running = fragile.flat_map(|member| member.running_ticks());
            outdated.extend(running.filter(|ticks| !self.schedule.has_ticks(name, *ticks)));
        }
        self.schedule.outdated = outdated;
    }

    /// Returns the producer of a connection; `None` if the aggregator's group does not have it.
    pub(super) fn producer_of(&self, connection: &Connection) -> Option<&Producer> {
        self.site.group_of(&connection.aggregator)?.producers.get(&connection.producer)
    }

    /// Returns the connections over which a daemon should be collected, whether they are established or not.
    pub(super) fn planned_connections(&self, daemon: &Name) -> Vec<Connection> {
        hops_from(&self.site, daemon, Edges::Planned(self)).map(Connection::from).collect()
    }

    /// Returns the planned connections to an aggregator from higher levels. Following them never leads in a circle.
    pub(super) fn downstream_connections(&self, aggregator: &Name) -> Vec<Connection> {
        let hops = hops_from(&self.site, aggregator, Edges::Planned(self));
        hops.filter(|hop| hop.ascends(&self.site)).map(Connection::from).collect()
    }

    /// Returns the established connections from aggregators to `daemon`.
    pub(super) fn connections_to(&self, daemon: &Name) -> Vec<Connection> {
        collectors(&self.site, daemon)
            .filter(|(aggregator, producer)| self.is_connected(aggregator, producer))
            .map(|(aggregator, producer)| Connection::new(aggregator, producer))
            .collect()
    }

    fn is_connected(&self, aggregator: &Name, producer: &Name) -> bool {
        let Some(producer) = self.daemons.running(aggregator, producer) else { return false };
        producer.state().has_sets() || producer.state() == CollectionState::NoSets
    }

    /// Returns the changes that a daemon refuses, each with the storage policies that the refusal disables.
    pub(super) fn refusals_of(&self, daemon: &Name) -> impl Iterator<Item = Refusal> {
        let refusals = self.daemons.get(daemon).into_iter().flat_map(|daemon| daemon.refusals(&self.plugin_stats));
        refusals.map(move |(subject, refusal)| {
            let policies = self.site.group_of(daemon).into_iter().flat_map(|group| &group.stores);
            let disabled = policies.filter(|(name, policy)| self.policy_needs(name, policy, subject));
            Refusal {
                policies: disabled
                    .map(|(name, _)| name)
                    .chain(self.policies_starved_by(daemon, subject))
                    .cloned()
                    .collect(),
                ..refusal.clone()
            }
        })
    }

    /// Returns the storage policies that get nothing from a daemon, because it rejects one of its sampler plugins.
    fn policies_starved_by(&self, daemon: &Name, subject: &Subject) -> Vec<&Name> {
        let Subject::Plugin(name) = subject else { return Vec::new() };
        let cluster = &self.site.cluster;
        let plugin = self
            .site
            .relations
            .plugins_of(cluster, daemon)
            .find(|plugin| plugin.instance == *name || plugin.plugin == **name);
        let has_samples = self.daemons.get(daemon).is_some_and(|daemon| daemon.sampling().has_samples(name));
        let plugin = plugin.filter(|plugin| !plugin.library().expectation().may_be_idle() && !has_samples);
        let Some(schema) = plugin.and_then(|plugin| plugin.schema().or(plugin.option("schema"))) else {
            return Vec::new();
        };
        let policies = cluster.groups.values().flat_map(|group| &group.stores);
        policies.filter(|(_, policy)| schema_matcher(policy)(schema)).map(|(name, _)| name).collect()
    }

    fn policy_needs(&self, name: &Name, policy: &StoragePolicy, subject: &Subject) -> bool {
        match subject {
            Subject::StoragePolicy(subject) => subject == name,
            Subject::Plugin(subject) => {
                self.site.cluster.plugins.get(&policy.plugin).is_some_and(|plugin| plugin.instance == *subject)
            }
            _ => false,
        }
    }

    /// Returns the list of metrics that owns the container of each policy on the other members of a daemon's group.
    pub(super) fn owners_beside(&self, daemon: &Name) -> BTreeMap<Name, u64> {
        let storing = self.site.group_of(daemon).filter(|group| !group.stores.is_empty());
        let others = storing.into_iter().flat_map(|group| &group.aggregators).filter(|member| *member != daemon);
        recorded_owners(&self.site, others.filter_map(|member| Some((member, self.daemons.get(member)?.columns()))))
    }

    /// Returns what a sampler reports about one of its metric sets.
    pub(super) fn set_on(&self, sampler: &Name, set: &str, schema: &str) -> Option<&SetReport> {
        self.daemons.report(sampler)?.describe(set, schema)
    }

    /// Returns the longest time until a change on a sampler shows in its report.
    pub(super) fn report_delay(&self) -> Duration {
        let most_sets = self.daemons.reports().profiles().map(|profile| profile.sets.len()).max().unwrap_or(0);
        let agents = self.settings.agents.scaled_for(self.site.cluster.daemons.len());
        agents.sampler_resync_interval.max(agents.resync_interval_for(most_sets)) + PUBLISH_INTERVAL
    }

    /// Returns when a group fetches its copy of a metric set.
    pub(super) fn due(&self, group: &Name, set: &str, copy: &SetCopy) -> Option<Due> {
        let sampled = self.way_to(group, set, copy).last().and_then(|(group, copy)| self.sampled_for(group, set, copy));
        self.schedule.intervals(group).due(Some(&copy.producer), copy.identity(set), sampled)
    }

    /// Returns how often the samples of a set reach a group's copy; `None` if that is unknown. A set that has never been
    /// sampled is a fault of its plugin, and has no timing.
    pub(super) fn timing(&self, group: &Name, set: &str, copy: &SetCopy) -> Option<SetTiming> {
        let (first, original) = self.way_to(group, set, copy).last().filter(|(_, copy)| copy.sampled_at.is_some())?;
        let sampled = self.sampled_for(first, set, original)?;
        self.way_to(group, set, copy).try_fold(
            SetTiming { interval: sampled, at_most: sampled },
            |timing, (group, copy)| {
                let due = self.schedule.intervals(group).due(Some(&copy.producer), copy.identity(set), Some(sampled));
                let fetched = due.map_or(Some(Duration::ZERO), Due::fetch_interval)?;
                Some(SetTiming { interval: timing.interval.max(fetched), at_most: timing.at_most + fetched })
            },
        )
    }

    /// Returns whether the [`Self::timing`] of a set comes from its sampler. The configuration may be wrong about that of
    /// an unmanaged one.
    pub(super) fn has_reported_timing(&self, group: &Name, set: &str, copy: &SetCopy) -> bool {
        let sampler = self
            .way_to(group, set, copy)
            .last()
            .and_then(|(first, original)| self.site.cluster.daemon_behind(first, &original.producer));
        sampler.is_some_and(|sampler| self.daemons.report(sampler).is_some())
    }

    /// Returns a group's copy of a set, and then each known copy upstream of it, with their groups.
    fn way_to<'a>(
        &'a self,
        group: &'a Name,
        set: &'a str,
        copy: &'a SetCopy,
    ) -> impl Iterator<Item = (&'a Name, &'a SetCopy)> {
        let relations = &self.site.relations;
        std::iter::successors(Some((group, copy)), move |(group, copy)| {
            let source = self
                .site
                .aggregators_below(group)
                .and_then(|_| self.site.cluster.daemon_behind(group, &copy.producer))?;
            let upstream = relations
                .group_of(source)
                .filter(|upstream| relations.level_of(upstream) < relations.level_of(group))?;
            Some((upstream, self.daemons.get(source)?.copies().newest(set)?))
        })
    }

    /// Returns the sampling interval of a set that a group collects from its sampler.
    fn sampled_for(&self, group: &Name, set: &str, copy: &SetCopy) -> Option<Duration> {
        self.sampling_interval(
            self.site.cluster.daemon_behind(group, &copy.producer).unwrap_or(&copy.producer),
            set,
            &copy.schema,
        )
    }

    /// Returns the sampling interval of a metric set, or `None` if it is unknown or the plugin is event-driven.
    ///
    /// For a sampler without a report, only the configuration is known. The interval is then that of the plugin that
    /// has the schema, or otherwise that of the slowest plugin.
    pub(super) fn sampling_interval(&self, sampler: &Name, set: &str, schema: &str) -> Option<Duration> {
        if let Some(report) = self.daemons.report(sampler) {
            return report.describe(set, schema)?.interval;
        }
        let cluster = &self.site.cluster;
        let groups = self.site.relations.sampler_groups_of(sampler);
        let (_, interval) = groups
            .iter()
            .filter_map(|group| cluster.samplers.get(group))
            .flat_map(|group| &group.plugins)
            .filter_map(|key| {
                let plugin =
                    cluster.plugins.get(key).filter(|plugin| plugin.library().expectation() != Expectation::OnEvent)?;
                Some((
                    plugin.plugin == schema || plugin.schema() == Some(schema),
                    plugin.interval.as_ref()?.duration()?,
                ))
            })
            .max()?;
        Some(interval)
    }
}
