//! The way of each metric set to the top level, under every configuration that a world has had.

use std::collections::{BTreeMap, BTreeSet};

use maestro::config::model::{AggregatorGroup, Plugin};
use maestro::ldmsd::Numbering;
use maestro::util::Name;

use super::world::{MS_US, World};

/// The longest transit time of a sample, in addition to the updater intervals.
const TRANSIT_US: u64 = 500 * MS_US;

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
    pub(crate) top_hosts: BTreeSet<String>,
    /// The time between two samples on the top level.
    pub(crate) step_us: u64,
    pub(crate) steps_behind: u64,
    pub(crate) since_us: u64,
    pub(crate) until_us: Option<u64>,
    /// The route differs from its predecessor in more than the plugin.
    pub(crate) has_new_connection: bool,
    plugin: Plugin,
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
}

impl World {
    /// Ends the routes that a new configuration changes, and begins their successors.
    pub(crate) fn update_routes(&mut self) {
        let mut new = Vec::new();
        for entry in self.cluster.samplers.values() {
            for sampler in &entry.daemons {
                new.extend(entry.plugins.iter().filter_map(|key| self.route(sampler, self.cluster.plugins.get(key)?)));
            }
        }
        for old in self.history.routes.iter_mut().filter(|route| route.until_us.is_none()) {
            new.iter_mut()
                .filter(|route| route.settings == old.settings)
                .for_each(|route| route.has_new_connection = false);
            match new.iter().position(|route| route.settings == old.settings && route.plugin == old.plugin) {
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
        let levels = self.levels_above(sampler);
        let groups = || levels.iter().flatten();
        let daemons: Vec<&Name> = groups().flat_map(|group| &group.aggregators).chain([sampler]).collect();
        let producers = groups().flat_map(|group| group.producers.values());
        let producers: Vec<_> = producers.filter(|producer| daemons.contains(&&producer.daemon)).collect();
        let fetched_us = groups().flat_map(|group| &group.updaters).filter_map(|updater| updater.interval.us()).max();
        let tops = levels.last()?.iter().flat_map(|group| &group.aggregators);
        let of_daemons: Vec<_> = daemons.iter().map(|daemon| self.cluster.daemons.get(*daemon)).collect();
        let of_groups: Vec<_> =
            groups().map(|group| (&group.updaters, &group.listeners, &group.subscriptions)).collect();
        Some(Route {
            set: format!("{sampler}/{}", self.set_suffix(plugin)),
            sampler: sampler.clone(),
            levels: levels.iter().map(|level| level.iter().map(|group| group.aggregators.clone()).collect()).collect(),
            producers: producers.iter().map(|producer| (producer.name.clone(), producer.daemon.clone())).collect(),
            hosts: daemons
                .iter()
                .filter_map(|daemon| Some(((*daemon).clone(), self.hosts.get(*daemon)?.clone())))
                .collect(),
            top_hosts: tops.filter_map(|aggregator| self.hosts.get(aggregator).cloned()).collect(),
            step_us: u64::try_from(plugin.interval.as_ref()?.us()?.max(fetched_us.unwrap_or_default())).unwrap(),
            steps_behind: steps_behind(&levels),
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

    /// Returns the aggregator groups that the samples of `sampler` pass through, level by level.
    fn levels_above(&self, sampler: &Name) -> Vec<Vec<&AggregatorGroup>> {
        let mut levels = Vec::new();
        let mut below = BTreeSet::from([sampler.clone()]);
        loop {
            let collects =
                |group: &&AggregatorGroup| group.producers.values().any(|producer| below.contains(&producer.daemon));
            let level: Vec<&AggregatorGroup> = self.topology.groups.values().filter(collects).collect();
            if level.is_empty() || levels.len() > self.topology.groups.len() {
                return levels;
            }
            below = level.iter().flat_map(|group| group.aggregators.iter().cloned()).collect();
            levels.push(level);
        }
    }
}

/// Counts the levels whose updater offset is not greater than that of their upstream level. Such a level gets each
/// sample one interval late, and misses one sample when a set moves to another aggregator.
fn steps_behind(levels: &[Vec<&AggregatorGroup>]) -> u64 {
    let offset_us = |group: &&AggregatorGroup| {
        let offsets = group.updaters.iter().map(|updater| updater.offset.as_ref().and_then(|offset| offset.us()));
        offsets.flatten().max().unwrap_or_default()
    };
    let offsets: Vec<i64> = levels.iter().map(|level| level.iter().map(offset_us).max().unwrap_or_default()).collect();
    offsets.windows(2).filter(|pair| pair[1] <= pair[0]).count() as u64
}
