//! Follows the metric sets of one daemon to the groups that they reach, and finds the levels that skip samples.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Routes, SetIdentity};
use crate::config::model::{Plugin, Updater, UpdaterMode};
use crate::util::{HasVariable, Interval, Name, NameSet};

/// A group that a plugin's metric set may reach.
#[derive(Debug, Clone, Copy)]
struct Stop<'a> {
    group: &'a Name,
    /// The interval of the group's fastest updater for the set, if that pulls.
    pulled_every: Option<Duration>,
    /// The longest interval of a `pull` updater up to here, if that is too long for the plugin.
    fetched_every: Option<&'a Interval>,
    /// Whether this group is the one with that interval.
    skips: bool,
    stores: bool,
}

/// A group that fetches a plugin's metric set so rarely that it skips samples which have come this far.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Skip<'a> {
    pub(crate) group: &'a Name,
    pub(crate) plugin: &'a Name,
    sampled_every: String,
    pub(crate) fetched_every: String,
}

impl Skip<'_> {
    pub(crate) fn describe(&self) -> String {
        let Skip { group, plugin, sampled_every, fetched_every } = self;
        format!("`{plugin}` samples every {sampled_every}, but `{group}` fetches it only every {fetched_every}")
    }
}

/// The groups through which the data of a daemon passes. By default, these are all that collect from it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Passage<'a>(Option<BTreeSet<&'a Name>>);

impl Passage<'_> {
    pub(crate) fn has(&self, group: &Name) -> bool {
        self.0.as_ref().is_none_or(|groups| groups.contains(group))
    }
}

impl<'a> Routes<'a> {
    /// Returns the groups that may receive data of a daemon. If none does, or the configuration does not tell, all count.
    pub(crate) fn passage_of(&self, daemon: &Name) -> Passage<'a> {
        if !self.selects_sets || self.relations.group_of(daemon).is_some() {
            return Passage::default();
        }
        let plugins = self.relations.plugins_of(self.cluster, daemon).filter(|plugin| !plugin.stores());
        let mut groups: BTreeSet<&Name> =
            plugins.flat_map(|plugin| self.stops(daemon, plugin)).map(|stop| stop.group).collect();
        if groups.is_empty() {
            return Passage::default();
        }
        groups.extend(&self.subscribing);
        Passage(Some(groups))
    }

    /// Returns where samples are skipped, each time with the daemons that take them.
    pub(crate) fn skips(&self) -> BTreeMap<Skip<'a>, NameSet> {
        let updaters = self.cluster.groups.values().flat_map(|group| &group.updaters);
        let slowest = updaters.filter_map(fetch_interval).max();
        let mut all: BTreeMap<Skip<'a>, NameSet> = BTreeMap::new();
        for daemon in self.cluster.daemons.keys() {
            let plugins = self.relations.plugins_of(self.cluster, daemon);
            for plugin in plugins.filter(|plugin| buffered_for(plugin).is_some_and(|time| Some(time) < slowest)) {
                for stop in self.stops(daemon, plugin).into_iter().filter(|stop| stop.skips) {
                    let [sampled_every, fetched_every] = [plugin.interval.as_ref(), stop.fetched_every]
                        .map(|time| time.map_or_default(Interval::in_units));
                    let skip = Skip { group: stop.group, plugin: &plugin.instance, sampled_every, fetched_every };
                    all.entry(skip).or_default().insert(daemon.clone());
                }
            }
        }
        all
    }

    /// Returns the groups that store fewer samples of a daemon's plugin than it takes, each with the time between two
    /// fetches.
    pub(crate) fn thinned_stores(&self, daemon: &Name, plugin: &Plugin) -> BTreeMap<Name, String> {
        let stops = self.stops(daemon, plugin).into_iter().filter(|stop| stop.stores);
        stops.filter_map(|stop| Some((stop.group.clone(), stop.fetched_every?.in_units()))).collect()
    }

    /// Returns the groups that fetch the set of a daemon's plugin, each with the time between two fetches.
    pub(crate) fn fetch_intervals(&self, daemon: &Name, plugin: &Plugin) -> BTreeMap<&'a Name, Duration> {
        let sampled_every = plugin.interval.as_ref().and_then(Interval::duration);
        let stops = self.stops(daemon, plugin).into_iter();
        let timed = stops.filter_map(|stop| Some((stop.group, stop.pulled_every.or(sampled_every)?)));
        timed.filter(|(_, interval)| !interval.is_zero()).collect()
    }

    /// Returns whether a set of a daemon is stored on a way that does not lead through `avoided`.
    pub(crate) fn has_store_beside(&self, daemon: &Name, avoided: &Name) -> bool {
        let plugins = self.relations.plugins_of(self.cluster, daemon).filter(|plugin| plugin.makes_sets());
        plugins.flat_map(|plugin| self.stops_beside(daemon, plugin, Some(avoided))).any(|stop| stop.stores)
    }

    /// A group appears once for each way by which the set can reach it.
    fn stops(&self, daemon: &Name, plugin: &Plugin) -> Vec<Stop<'a>> {
        self.stops_beside(daemon, plugin, None)
    }

    fn stops_beside(&self, daemon: &Name, plugin: &Plugin, avoided: Option<&Name>) -> Vec<Stop<'a>> {
        let name = self.cluster.daemons.get(daemon).filter(|_| self.selects_sets).map(|own| plugin.set_name_on(own));
        let name = name.as_deref().filter(|name| !name.has_variable());
        let set = name.zip(plugin.schema()).map(|(name, schema)| SetIdentity { name, schema });
        let mut stops = Vec::new();
        let mut next = vec![(daemon, None)];
        while let Some((source, so_far)) = next.pop() {
            for (group, rules, producer) in self.next_hops(source).filter(|(group, ..)| Some(*group) != avoided) {
                let selecting = rules.selecting(&producer, set).map(|(updater, _)| *updater);
                let Some(fastest) = selecting.min_by_key(|updater| fetch_interval(updater)) else { continue };
                let on_offer = so_far.map_or_else(|| buffered_for(plugin), Interval::duration);
                let skips = on_offer.is_some() && fetch_interval(fastest) > on_offer;
                let fetched_every = if skips { Some(&fastest.interval) } else { so_far };
                let stores =
                    plugin.schema().map_or(!rules.policies.is_empty(), |schema| rules.stores(&producer, schema));
                stops.push(Stop { group, pulled_every: fetch_interval(fastest), fetched_every, skips, stores });
                next.extend(rules.classes.iter().map(|class| (class[0], fetched_every)));
            }
        }
        stops
    }
}

/// Returns `None` for an updater that follows the sampler, or whose interval is unknown.
fn fetch_interval(updater: &Updater) -> Option<Duration> {
    updater.interval.duration().filter(|_| updater.mode == UpdaterMode::Pull)
}

/// Returns how long a plugin's metric set keeps each sample.
fn buffered_for(plugin: &Plugin) -> Option<Duration> {
    plugin.interval.as_ref()?.duration()?.checked_mul(u32::try_from(plugin.buffered_samples()).ok()?)
}
