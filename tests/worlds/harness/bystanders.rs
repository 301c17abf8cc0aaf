//! Adds the odd parts of a real site to a world. They last for the whole world, and must change nothing that is promised
//! or reported for the other metric sets.
//!
//! The oracles recognize a bystander's own daemons and plugins by their names, and excuse nothing else.

use std::collections::BTreeMap;

use maestro::config::model::{Cluster, MatchField, Producer, SetMatch, StoragePolicy, Updater, UpdaterMode};
use maestro::ldmsd::{Attribute, Command};
use maestro::report::catalog::daemon_settings::CommandRejected;
use maestro::report::{ClusterEvent, Condition};
use maestro::util::{Interval, Name};
use serde::{Deserialize, Serialize};

use super::clusters::read;
use super::seeds::Dice;
use super::world::{SECOND_US, SimEvent, World};

/// The name and the library of the slow plugin. Only its schema begins with `_`.
pub(crate) const SLOW_PLUGIN: &str = "all_example";
const SLOW_SCHEMA: &str = "_slow";
/// No ldmsd has this library.
const REJECTED_PLUGIN: &str = "nonesuch";
/// The second tree works for this long before its fault begins.
pub(crate) const SECOND_TREE_WORKS_US: u64 = 12 * SECOND_US;

const SECOND_TREE: &str = "
daemons:
  - { names: &nodes 'side-node-[1-2]', hosts: *nodes, endpoints: &port [ { ports: 411, maestro_comm: true } ] }
  - { names: &aggs 'side-agg-[1-2]', hosts: *aggs, endpoints: *port }
  - { names: side-top, hosts: side-top, endpoints: *port }
aggregators:
  - { daemons: *aggs, peers: [ { daemons: *nodes, updaters: [ { interval: 5s } ] } ] }
  - { daemons: side-top, peers: [ { daemons: *aggs, updaters: [ { interval: 5s } ] } ] }
samplers: [ { daemons: *nodes, plugins: [ side-load ] } ]
plugins: { side-load: { name: loadavg, interval: 5s, config: { schema: side } } }
";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Bystander {
    /// Every sampler has one more plugin.
    SlowPlugin { interval_s: u64, has_updater: bool },
    /// The first level has three more nodes, which never start.
    NodesAreOff { are_managed: bool },
    /// Every sampler rejects one more plugin.
    RejectedPlugin,
    /// An aggregator of a second tree delivers, but maestro cannot reach it.
    OutOfReach,
    /// In a second tree, one aggregator hangs, and the only one downstream is down.
    BrokenTree,
}

/// Draws one or more bystanders for half of the seeds.
pub(crate) fn draw(seed: u64, cluster: &Cluster) -> Vec<Bystander> {
    // A generator of its own leaves the other draws of a seed as they are.
    let mut dice = Dice::new(seed.rotate_left(32));
    let mut drawn = Vec::new();
    let is_uniform = dice.one_in(2);
    let slowest_us = cluster.plugins.values().filter_map(|plugin| plugin.interval.as_ref()?.us()).max().unwrap();
    while !is_uniform && drawn.is_empty() {
        let interval_s = if slowest_us > 10_000_000 { 300 } else { dice.pick(&[60, 300]) };
        drawn = vec![
            Bystander::SlowPlugin { interval_s, has_updater: !dice.one_in(3) },
            Bystander::NodesAreOff { are_managed: dice.one_in(2) },
            Bystander::RejectedPlugin,
            dice.pick(&[Bystander::OutOfReach, Bystander::BrokenTree]),
        ];
        drawn.retain(|_| dice.one_in(2));
    }
    drawn
}

pub(crate) fn with_bystanders(mut cluster: Cluster, bystanders: &[Bystander]) -> Cluster {
    for bystander in bystanders {
        match *bystander {
            Bystander::SlowPlugin { interval_s, has_updater } => add_slow_plugin(&mut cluster, interval_s, has_updater),
            Bystander::NodesAreOff { are_managed } => add_nodes(&mut cluster, are_managed),
            Bystander::RejectedPlugin => add_plugin(&mut cluster, REJECTED_PLUGIN, REJECTED_PLUGIN, 60),
            Bystander::OutOfReach | Bystander::BrokenTree => add_second_tree(&mut cluster),
        }
    }
    cluster
}

fn add_plugin(cluster: &mut Cluster, name: &str, schema: &str, interval_s: u64) {
    let yaml = format!(
        "daemons: [ {{ names: n, hosts: n, endpoints: [ {{ ports: 1 }} ] }} ]
samplers: [ {{ daemons: n, plugins: [ {name} ] }} ]
plugins: {{ {name}: {{ interval: {interval_s}s, config: {{ schema: {schema} }} }} }}"
    );
    cluster.plugins.extend(read(&yaml).plugins);
    cluster.samplers.values_mut().for_each(|entry| entry.plugins.push(name.into()));
}

fn add_slow_plugin(cluster: &mut Cluster, interval_s: u64, has_updater: bool) {
    add_plugin(cluster, SLOW_PLUGIN, SLOW_SCHEMA, interval_s);
    let schemas = |regex: &str| vec![SetMatch { regex: regex.into(), field: MatchField::Schema }];
    for (number, group) in (50..).zip(cluster.groups.values_mut()) {
        if let Some(policy) = group.stores.values().find(|policy| policy.decomposition.is_none()).cloned() {
            let (name, schema) = (format!("slow-{number}").into(), Some(SLOW_SCHEMA.into()));
            let policy = StoragePolicy { name, schema, metrics: Vec::new(), ..policy };
            group.stores.insert(policy.name.clone(), policy);
        }
        let takes_all = |updater: &Updater| updater.sets.iter().all(|set| set.regex == ".*");
        if !has_updater && group.updaters.iter().all(takes_all) {
            continue;
        }
        group.updaters.iter_mut().filter(|other| takes_all(other)).for_each(|other| other.sets = schemas("^[^_]"));
        let updater = Updater {
            name: format!("updtr_{number}").into(),
            mode: UpdaterMode::Pull,
            interval: Interval::from_us((interval_s * SECOND_US).cast_signed()),
            offset: None,
            sets: schemas("^_"),
            ..group.updaters[0].clone()
        };
        for producer in group.producers.values_mut().filter(|producer| !producer.updaters.is_empty()) {
            producer.updaters.push(updater.name.clone());
        }
        group.updaters.push(updater);
    }
}

fn add_nodes(cluster: &mut Cluster, are_managed: bool) {
    let entry = cluster.samplers.values_mut().next().unwrap();
    let model = entry.daemons[0].clone();
    // These names sort among those of the working nodes, so that their aggregators have both kinds.
    let names: Vec<Name> = entry.daemons.iter().step_by(2).take(3).map(|node| format!("{node}-off").into()).collect();
    for name in names {
        let endpoints = format!("[ {{ names: {name}, ports: 411, maestro_comm: {are_managed} }} ]");
        let added = read(&format!("daemons: [ {{ names: {name}, hosts: {name}, endpoints: {endpoints} }} ]"));
        cluster.daemons.extend(added.daemons.into_inner());
        entry.daemons.push(name.clone());
        entry.advertisers.iter_mut().for_each(|advertiser| advertiser.daemons.push(name.clone()));
        for group in cluster.groups.values_mut() {
            let Some(other) = group.producers.values().find(|producer| producer.daemon == model) else { continue };
            let [name, daemon, daemon_group, endpoint] = [&name; 4].map(Name::clone);
            let producer = Producer { name, daemon, daemon_group, endpoint, ..other.clone() };
            group.producers.insert(producer.name.clone(), producer);
        }
    }
    entry.daemons.sort();
    entry.advertisers.iter_mut().for_each(|advertiser| advertiser.daemons.sort());
}

fn add_second_tree(cluster: &mut Cluster) {
    let mut tree = read(SECOND_TREE);
    for (number, group) in (90..).zip(tree.groups.values_mut()) {
        let name = Name::from(format!("updtr_{number}"));
        group.producers.values_mut().for_each(|producer| producer.updaters = vec![name.clone()]);
        group.updaters[0].name = name;
    }
    cluster.daemons.extend(tree.daemons.into_inner());
    cluster.groups.extend(tree.groups);
    cluster.samplers.extend(tree.samplers);
    cluster.plugins.extend(tree.plugins);
}

/// Returns whether a daemon, a producer, a group, a plugin or a metric set is one of the broken bystanders.
pub(crate) fn is_broken(name: &str) -> bool {
    name.starts_with("side-") || name.contains("-off") || name.contains(REJECTED_PLUGIN)
}

/// Returns whether a name belongs to any bystander, including the slow plugin.
pub(crate) fn is_bystander(name: &str) -> bool {
    is_broken(name) || name.ends_with(SLOW_PLUGIN)
}

pub(super) fn is_slow_updater(updater: &Updater) -> bool {
    updater.sets.iter().any(|set| set.regex == "^_")
}

/// Returns whether a command concerns only broken bystanders. maestro may repeat it for ever, with backoff.
pub(crate) fn is_own_command(daemon: &Name, command: &Command) -> bool {
    let objects = command.get(Attribute::Name).or(command.get(Attribute::Regex));
    is_broken(daemon) || objects.is_some_and(|objects| objects.replace('\\', "").split('|').all(is_broken))
}

/// Returns whether an event concerns only broken bystanders.
pub(super) fn is_own_event(event: &ClusterEvent) -> bool {
    event.group.as_deref().is_some_and(is_broken)
        || (!event.daemons.is_empty() && event.daemons.iter().all(|daemon| is_broken(daemon)))
        || event.what.contains(REJECTED_PLUGIN)
        || event.details.get::<CommandRejected>().is_some_and(|rejected| is_broken(&rejected.subject))
}

pub(crate) fn is_own_condition(condition: &Condition) -> bool {
    is_broken(&condition.object) || is_own_event(&condition.started())
}

impl World {
    /// Begins the faults of the bystanders in the world's cluster. No fault period records them, so they excuse nothing.
    pub(crate) fn begin_bystanders(&mut self, bystanders: &[Bystander]) {
        for (_, host) in self.hosts.iter().filter(|(name, _)| name.ends_with("-off")) {
            self.network.kill(host);
        }
        for bystander in bystanders {
            self.at(self.now_us() + SECOND_TREE_WORKS_US, SimEvent::Bystander(*bystander));
        }
    }

    /// The producer of a node that is off may be a scout, which is on another member every few seconds.
    pub(crate) fn owners_beside_bystanders(&self) -> BTreeMap<(Name, Name), Name> {
        let mut owners = self.owners();
        owners.retain(|(group, producer), _| !is_broken(group) && !is_broken(producer));
        owners
    }

    /// Returns whether a producer is a broken bystander, or an aggregator with no other samplers upstream of it.
    pub(super) fn has_only_broken_sources(&mut self, producer: &Name) -> bool {
        let daemon = self.daemon_of(producer);
        is_broken(producer)
            || (self.group_of(&daemon).is_some()
                && self.collected_on(&daemon).iter().all(|source| self.has_only_broken_sources(source)))
    }

    pub(crate) fn break_second_tree(&mut self, bystander: Bystander) {
        let known_faults = self.history.fault_periods.len();
        if bystander == Bystander::OutOfReach {
            self.cut(&"side-agg-1".into(), false);
        } else if bystander == Bystander::BrokenTree {
            self.network.hang("side-agg-1");
            self.kill(&"side-top".into());
        }
        self.history.fault_periods.truncate(known_faults);
        self.history.disturbed_us.retain(|daemon, _| !is_broken(daemon));
    }
}
