//! The way of each metric set to the top level, under every configuration that a world has had.

use std::collections::{BTreeMap, BTreeSet};

use maestro::config::model::{AggregatorGroup, Cluster, Plugin, StoragePolicy, Updater, UpdaterMode};
use maestro::ldmsd::Numbering;
use maestro::simulation::PosixRegex;
use maestro::util::{Interval, Name};

use super::bystanders::{SLOW_PLUGIN, is_broken, is_slow_updater};
use super::world::{MS_US, SECOND_US, World};

/// The longest transit time of a sample, in addition to the updater intervals.
const TRANSIT_US: u64 = 500 * MS_US;
/// By first_fetch/mod.rs, a move is exact only if each level fetches at least this long after the one before it, and at
/// least [`BEFORE_NEXT_SAMPLE_US`] before the next sample.
const AFTER_UPSTREAM_US: u64 = 100 * MS_US;
const BEFORE_NEXT_SAMPLE_US: u64 = 1_300 * MS_US;
/// An `auto_interval` updater fetches this long after the update hint.
const AFTER_HINT_US: u64 = 100 * MS_US;

/// A metric set and its aggregators, for as long as no change of the configuration concerns them.
#[derive(Debug)]
pub(crate) struct Route {
    pub(crate) set: String,
    pub(crate) sampler: Name,
    /// The aggregators of each group on each level.
    pub(crate) levels: Vec<Vec<Vec<Name>>>,
    /// The producers that can carry the set, each with its daemon.
    pub(crate) producers: Vec<(Name, Name)>,
    pub(crate) hosts: BTreeMap<Name, String>,
    /// The time between two samples on the top level.
    pub(crate) step_us: u64,
    /// The time between two samples on the sampler.
    pub(crate) sampled_us: u64,
    /// The levels that fetch no later than their sources. Such a level gets each sample one interval late, and misses
    /// one sample when a set moves to another aggregator.
    pub(crate) steps_behind: u64,
    /// The offset at which the top level fetches.
    pub(crate) last_offset_us: u64,
    /// The set is sampled and fetched at one interval, level after level, as the table in failover.md assumes.
    pub(crate) fits_table: bool,
    /// The offsets and updaters let a move find the first sample that has not been stored.
    pub(crate) is_in_step: bool,
    /// The groups of the top level that store the set. Without any, their fetches stand for its rows.
    pub(crate) storing_groups: usize,
    pub(crate) since_us: u64,
    pub(crate) until_us: Option<u64>,
    /// The route differs from its predecessor in more than the plugin.
    pub(crate) has_new_connection: bool,
    pub(crate) plugin: Plugin,
    /// The other parts of the configuration that concern the set, as text.
    settings: String,
}

impl Route {
    pub(crate) fn transit_us(&self) -> u64 {
        self.levels.len() as u64 * self.step_us + TRANSIT_US
    }

    pub(crate) fn level_of(&self, aggregator: &Name) -> Option<usize> {
        self.levels.iter().position(|level| level.iter().any(|group| group.contains(aggregator)))
    }

    pub(crate) fn includes(&self, daemon: &Name) -> bool {
        *daemon == self.sampler || self.level_of(daemon).is_some()
    }

    pub(crate) fn is_balanced_by_sets(&self, world: &World) -> bool {
        world.group_of(&self.levels[0][0][0]).is_some_and(|(_, group)| world.is_balanced_by_sets(&group))
    }
}

impl World {
    /// Ends the routes that a new configuration changes, and begins their successors.
    pub(crate) fn update_routes(&mut self) {
        let mut new = Vec::new();
        for entry in self.cluster.samplers.values() {
            for sampler in &entry.daemons {
                let plugins = entry.plugins.iter().filter_map(|key| self.cluster.plugins.get(key));
                new.extend(plugins.filter_map(|plugin| self.route(sampler, plugin)));
            }
        }
        for old in self.history.routes.iter_mut().filter(|route| route.until_us.is_none()) {
            new.iter_mut()
                .filter(|route| route.settings == old.settings)
                .for_each(|route| route.has_new_connection = false);
            let is_same = |route: &Route| {
                route.settings == old.settings
                    && route.plugin == old.plugin
                    && route.storing_groups == old.storing_groups
            };
            match new.iter().position(is_same) {
                Some(unchanged) => drop(new.remove(unchanged)),
                None => old.until_us = Some(self.network.now_us),
            }
        }
        self.history.routes.extend(new);
    }

    /// Returns the routes that a change of the configuration has begun within the last `us` microseconds.
    pub(super) fn routes_changed_within(&self, us: u64) -> impl Iterator<Item = &Route> {
        let since_us = self.now_us() - us;
        self.history.routes.iter().filter(move |route| route.since_us.min(self.history.configured_us) >= since_us)
    }

    fn route(&self, sampler: &Name, plugin: &Plugin) -> Option<Route> {
        // Only jobs make this plugin take a sample.
        if plugin.plugin == "slurm_sampler" {
            return None;
        }
        if is_broken(sampler) || is_broken(&plugin.plugin) {
            return None;
        }
        let levels = levels_above(&self.topology, sampler);
        let groups = || levels.iter().flatten();
        let daemons: Vec<&Name> = groups().flat_map(|group| &group.aggregators).chain([sampler]).collect();
        let producers = groups().flat_map(|group| group.producers.values());
        let producers: Vec<_> = producers.filter(|producer| daemons.contains(&&producer.daemon)).collect();
        let updaters = || groups().flat_map(|group| updaters_for(group, &plugin.plugin));
        let fetched_us = updaters().filter_map(|updater| updater.interval.us()).max();
        let of_daemons: Vec<_> = daemons.iter().map(|daemon| self.cluster.daemons.get(*daemon)).collect();
        let of_groups: Vec<_> =
            groups().map(|group| (&group.updaters, &group.listeners, &group.subscriptions)).collect();
        let sampled_us = plugin.interval.as_ref()?.us()?;
        let step_us = u64::try_from(sampled_us.max(fetched_us.unwrap_or_default())).unwrap();
        let offsets_us = offsets_us(plugin, &levels_above(&self.resolved, sampler));
        let steps_behind = offsets_us[1..].array_windows().filter(|[earlier, later]| later <= earlier).count() as u64;
        let last_offset_us = *offsets_us.last()?;
        let is_polling = |updater: &Updater| matches!(updater.mode, UpdaterMode::Pull | UpdaterMode::Auto);
        let is_uniform = updaters().all(|updater| is_polling(updater) && updater.interval.us() == Some(sampled_us));
        let is_in_step = offsets_us.array_windows().all(|&[earlier, later]| later >= earlier + AFTER_UPSTREAM_US)
            && (step_us < 2 * SECOND_US || last_offset_us + BEFORE_NEXT_SAMPLE_US <= step_us)
            && levels.last()?.iter().all(|group| group.subscriptions.is_empty());
        let schema = plugin.option("schema").unwrap_or(&plugin.plugin);
        let stores = |group: &&&AggregatorGroup| group.stores.values().any(|policy| takes_all_of(policy, schema));
        Some(Route {
            set: format!("{sampler}/{}", self.set_suffix(plugin)),
            sampler: sampler.clone(),
            levels: levels.iter().map(|level| level.iter().map(|group| group.aggregators.clone()).collect()).collect(),
            producers: producers.iter().map(|producer| (producer.name.clone(), producer.daemon.clone())).collect(),
            hosts: daemons
                .iter()
                .filter_map(|daemon| Some(((*daemon).clone(), self.hosts.get(*daemon)?.clone())))
                .collect(),
            step_us,
            sampled_us: u64::try_from(sampled_us).unwrap(),
            steps_behind,
            last_offset_us,
            fits_table: is_uniform && offsets_us.is_sorted_by(|earlier, later| earlier < later),
            is_in_step,
            storing_groups: levels.last()?.iter().filter(stores).count(),
            since_us: self.now_us(),
            until_us: None,
            has_new_connection: true,
            plugin: plugin.clone(),
            settings: format!("{:?}", (producers, of_daemons, of_groups)),
        })
    }

    /// Returns the part of a plugin's default set name that follows the daemon's name.
    pub(super) fn set_suffix<'p>(&self, plugin: &'p Plugin) -> &'p str {
        if self.numbering() == Numbering::V44 { &plugin.plugin } else { &plugin.instance }
    }
}

/// Returns the aggregator groups that the samples of `sampler` pass through, level by level.
fn levels_above<'c>(cluster: &'c Cluster, sampler: &Name) -> Vec<Vec<&'c AggregatorGroup>> {
    let mut levels = Vec::new();
    let mut below = BTreeSet::from([sampler.clone()]);
    loop {
        let collects =
            |group: &&AggregatorGroup| group.producers.values().any(|producer| below.contains(&producer.daemon));
        let level: Vec<&AggregatorGroup> = cluster.groups.values().filter(collects).collect();
        if level.is_empty() || levels.len() > cluster.groups.len() {
            return levels;
        }
        below = level.iter().flat_map(|group| group.aggregators.iter().cloned()).collect();
        levels.push(level);
    }
}

/// Returns the updaters of a group that concern a plugin or its metric set.
pub(super) fn updaters_for<'g>(group: &'g AggregatorGroup, name: &str) -> impl Iterator<Item = &'g Updater> + use<'g> {
    let has_slow_updater = name.ends_with(SLOW_PLUGIN) && group.updaters.iter().any(is_slow_updater);
    group.updaters.iter().filter(move |updater| is_slow_updater(updater) == has_slow_updater)
}

/// Returns the offset of the samples, and then the latest offset of each level.
fn offsets_us(plugin: &Plugin, levels: &[Vec<&AggregatorGroup>]) -> Vec<u64> {
    let us = |offset: &Option<Interval>| offset.as_ref().and_then(Interval::us).map_or(0, |us| us.max(0) as u64);
    let mut offsets_us = vec![us(&plugin.offset)];
    for level in levels {
        let hinted_us = offsets_us[offsets_us.len() - 1] + AFTER_HINT_US;
        let own_us =
            |updater: &Updater| if updater.mode == UpdaterMode::Auto { hinted_us } else { us(&updater.offset) };
        offsets_us.push(
            level.iter().flat_map(|group| updaters_for(group, &plugin.plugin)).map(own_us).max().unwrap_or_default(),
        );
    }
    offsets_us
}

/// Returns whether a policy stores the sets of a schema, whichever producer delivers them.
pub(super) fn takes_all_of(policy: &StoragePolicy, schema: &str) -> bool {
    let matches = |regex: &String| PosixRegex::new(regex).is_ok_and(|regex| regex.is_match(schema));
    (policy.schema.as_deref() == Some(schema) || policy.regex.as_ref().is_some_and(matches))
        && policy.container.is_some()
        && policy.producers.iter().all(|regex| regex == ".*")
}
