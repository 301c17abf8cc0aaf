//! Compares the objects of the daemons that both configurations have, by the commands that an empty daemon would be
//! sent.

use std::cell::LazyCell;
use std::collections::{BTreeMap, HashSet};
use std::fmt::Display;

use itertools::Itertools;

use super::edits::{Edit, object_change};
use super::options::options;
use super::plugins::Configs;
use super::skips::NewSkips;
use super::updaters::Updaters;
use super::{Comparison, Consequence, Objects, Options, differing, unchecked};
use crate::config::model::Routes;
use crate::desired::{
    self, Advertising, DaemonConfig, IndexedCluster, LastApplied, ListenWanted, Roles, Subject, Withheld, changes,
};
use crate::ldmsd::{FurtherOptions, LdmsVersion, Numbering, Observation};
use crate::util::Name;

impl Comparison<'_> {
    /// Compares the daemons that both configurations have. An aggregator is compared only if it stays in its group.
    pub(super) fn compare_objects(&mut self) {
        let Comparison { before, after, .. } = *self;
        let sites = [before, after];
        let [routes_before, routes] = &sites.map(|site| Routes::of(&site.cluster, &site.relations));
        let new_skips = NewSkips::between(Some(routes_before), routes);
        let (mut told_for_daemon, mut told_for_all) = (HashSet::new(), HashSet::new());
        let knows_all_sets = LazyCell::new(|| unchecked::knows_all_sets(after));
        // Daemons in the same groups whose own definitions are unchanged change alike, so only one of them is compared.
        let mut alike: BTreeMap<_, Vec<&Name>> = BTreeMap::new();
        for daemon in after.cluster.daemons.keys() {
            let previous = after.relations.group_of(daemon).map(|group| self.predecessors.get(group).copied());
            let is_managed = after.cluster.is_managed(daemon);
            if previous == before.relations.group_of(daemon).map(Some)
                && before.cluster.daemons.contains_key(daemon)
                && before.cluster.is_managed(daemon) == is_managed
            {
                let [was, is] = sites.map(|site| (site.cluster.daemons.get(daemon), site.advertisers.get(daemon)));
                let groups = sites.map(|IndexedCluster { relations, .. }| {
                    (
                        relations.group_of(daemon),
                        relations.sampler_groups_of(daemon),
                        Vec::from_iter(relations.groups_above(daemon)),
                    )
                });
                alike
                    .entry(((was != is).then_some(daemon), groups, is_managed, new_skips.of_daemon(daemon)))
                    .or_default()
                    .push(daemon);
            }
        }
        for daemons in alike.values() {
            let [was, is] = self.configs_of(daemons[0]);
            let groups = sites.map(|site| site.relations.group_of(daemons[0]));
            let [updaters_before, updaters] = sites.map(|site| site.group_of(daemons[0]).map_or_default(Updaters::of));
            let successors = updaters_before.successors(&updaters);
            let drops_sets = LazyCell::new(|| {
                groups[0]
                    .zip(groups[1])
                    .is_some_and(|(previous, group)| routes.drops_sets(group, routes_before, previous))
            });
            let configs = Configs { was: &was, is: &is };
            let withheld = [LdmsVersion::V44, LdmsVersion::V45].map(|version| {
                is.clone().withhold_hazards(
                    version,
                    FurtherOptions::of_files(version),
                    &Observation::default(),
                    &LastApplied::default(),
                )
            });
            let [mut were, mut are] = [configs.was, configs.is].map(objects);
            updaters_before.name_sources(&mut were, &updaters, &self.selecting[0]);
            updaters.name_sources(&mut are, &updaters_before, &self.selecting[1]);
            for (object, was, now) in pair(&were, are, &successors) {
                let is_now = |each: &Withheld| now.as_ref().is_some_and(|(now, _)| each.covers(now, configs.is));
                let withheld = match withheld.each_ref().map(|objects| objects.iter().any(is_now)) {
                    [true, true] => Some(Consequence::Withheld),
                    [true, false] => Some(Consequence::WithheldOnLdms44),
                    [false, true] => Some(Consequence::WithheldOnLdms45),
                    [false, false] => None,
                };
                let mut edit = Edit { withheld, ..Edit::new(&object, was.as_ref(), now.as_ref()) };
                if edit.is_void() || edit.follows_policies(configs) || self.follows_aggregator(edit) {
                    continue;
                }
                let skips = match (&object, &now, groups[1]) {
                    (Subject::Updater(name), Some(_), Some(group)) if was.is_some() => {
                        let interval = updaters.get(name).map(|updater| updater.interval.in_units());
                        new_skips.of_updater(group, &interval.unwrap_or_default())
                    }
                    (_, Some((Subject::Plugin(name), _)), _) => new_skips.of_plugin(daemons[0], name),
                    _ => Vec::new(),
                };
                edit.skips = &skips;
                let label;
                if let Subject::Updater(name) = &object {
                    label = if now.is_some() { &updaters } else { &updaters_before }.describe(name);
                    edit.label = Some(&label);
                    edit.drops_sets = was.is_some() && *drops_sets;
                    edit.knows_sets = *knows_all_sets;
                    edit.knows_intervals = edit.knows_sets;
                }
                let mut changes = Vec::from_iter(object_change(after, daemons[0], configs, edit));
                if changes.iter().any(|change| change.consequences.contains(&Consequence::SamplesSkipped)) {
                    match object {
                        Subject::Updater(_) => told_for_all.extend(skips.iter().cloned()),
                        _ => told_for_daemon.extend(daemons.iter().copied().cartesian_product(skips.iter().cloned())),
                    }
                }
                if let Some(plugin) = edit.unloaded_plugin().filter(|_| after.cluster.is_managed(daemons[0])) {
                    changes.extend(configs.reader_reloads(after, daemons[0], plugin));
                }
                for change in changes {
                    self.changes.record(daemons.iter().copied(), change);
                }
            }
        }
        new_skips.record(&mut self.changes, |daemon, skip| {
            told_for_all.contains(skip) || told_for_daemon.contains(&(daemon, skip.clone()))
        });
    }

    /// Returns the desired state of a daemon before and after the change. If maestro moves to a port on which the daemon
    /// already listens, both include the listener that maestro uses, which is otherwise taken for granted.
    fn configs_of(&self, name: &Name) -> [DaemonConfig; 2] {
        let [was, is] = [self.before, self.after].map(|site| &site.cluster.daemons[name]);
        [(self.before, was), (self.after, is)].map(|(site, daemon)| {
            let mut config = config(site, name);
            let control = daemon.control_endpoint().filter(|_| is.is_reached_at_other_port_of(was));
            config.listens.extend(control.map(|endpoint| ListenWanted::at(daemon, endpoint)));
            config
        })
    }

    /// Returns whether an edit removes an advertiser together with its aggregator, which is reported instead.
    fn follows_aggregator(&self, edit: Edit<'_>) -> bool {
        let (Subject::Advertiser(_), Some(was), None) = (edit.object, edit.was, edit.now) else { return false };
        let Some((host, port)) = was.get("host").zip(was.get("port").and_then(|port| port.parse().ok())) else {
            return false;
        };
        self.before.relations.aggregator_at(host, port).is_some()
            && self.after.relations.aggregator_at(host, port).is_none()
    }
}

/// An object with its old options, and with its new name and options.
type Pair = (Subject, Option<Options>, Option<(Subject, Options)>);

/// Pairs the old objects of a daemon with the new ones. An updater that has a successor takes its name.
fn pair(was: &Objects, mut is: Objects, successors: &BTreeMap<&Name, &Name>) -> Vec<Pair> {
    let mut pairs = Vec::new();
    for (object, options) in was {
        let options = options.clone();
        if let Subject::Updater(name) = object {
            let now = successors.get(name).and_then(|name| is.remove_entry(&Subject::Updater((*name).clone())));
            pairs.push((now.as_ref().map_or(object, |(successor, _)| successor).clone(), Some(options), now));
            continue;
        }
        // A removed plugin counts as renamed if a plugin with the same options is added.
        let is_alike = |other: &Subject, now: &mut Options| {
            matches!((object, other), (Subject::Plugin(_), Subject::Plugin(_)))
                && !was.contains_key(other)
                && differing(&options, now).iter().all(|option| *option == "instance")
        };
        let now = is.remove_entry(object).or_else(|| is.extract_if(.., is_alike).next());
        pairs.push((object.clone(), Some(options), now));
    }
    pairs.extend(is.into_iter().map(|(object, options)| (object.clone(), None, Some((object, options)))));
    pairs
}

/// Returns the desired state of a daemon, apart from its producers.
pub(super) fn config(site: &IndexedCluster, daemon: &Name) -> DaemonConfig {
    let advertisers = site.advertisers.get(daemon).cloned().unwrap_or_default();
    let advertising = Some(Advertising { advertisers, auto_starts_producers: false });
    site.daemon_config(daemon, &Roles { advertising, ..Roles::default() }, &Observation::default())
}

/// Identifies an advertiser by its target, because its name begins with that of its daemon.
pub(super) fn advertiser_to(host: &str, port: impl Display) -> Subject {
    Subject::Advertiser(format!("to {host}:{port}").into())
}

/// Returns the objects that would be created on an empty daemon.
pub(super) fn objects(config: &DaemonConfig) -> Objects {
    let changes = changes(config, &Observation::default(), &LastApplied::default(), Numbering::V45);
    let object = |change: desired::Change| {
        let mut options = options(&change.steps);
        // A running advertiser need not follow the default.
        if matches!(&change.subject, Subject::Advertiser(name) if config.advertisers[name].reconnect.is_none()) {
            options.remove("reconnect");
        }
        match (&change.subject, options.get("host"), options.get("port")) {
            (Subject::Advertiser(_), Some(host), Some(port)) => (advertiser_to(host, port), options),
            _ => (change.subject, options),
        }
    };
    changes.into_iter().map(object).collect()
}
