//! `aggregators`: writes groups of aggregators, what they collect, and what they subscribe to.
//!
//! Updaters are numbered over the whole file, and within an entry those of the peers come first. An entry therefore
//! ends where the next updater belongs to another group, and a group may have several entries.

use std::collections::{BTreeMap, VecDeque};

use serde_yaml::Value;

use super::plugins;
use super::samplers::{self, Endpoints};
use crate::config::model::{AggregatorGroup, Cluster, Producer, ProducerListener, Updater};
use crate::config::yaml::record::{Form, Record};
use crate::config::yaml::text::{Map, folded, mapping, names, scalar};
use crate::util::Name;

pub(super) fn section(cluster: &Cluster, entries: &[Entry<'_>], endpoints: &Endpoints<'_>) -> Vec<Value> {
    entries.iter().map(|entry| write_entry(cluster, entry, endpoints)).collect()
}

fn write_entry(cluster: &Cluster, entry: &Entry<'_>, endpoints: &Endpoints<'_>) -> Value {
    let Entry { name, group, is_first, peers, listeners } = entry;
    let mut map = Map::default();
    map.put("daemons", names(name));
    map.put_list("peers", peers.iter().map(|(producers, updaters)| write_peers(producers, updaters)));
    let listeners = listeners.iter().map(|(listener, updaters)| write_listener(listener, updaters));
    map.put_list("prdcr_listen", listeners);
    if *is_first {
        map.put_list(
            "subscribe",
            group.subscriptions.iter().map(|subscription| mapping(subscription.entries(Form::Yaml))),
        );
        map.put_list("plugins", group.plugins.iter().map(|key| plugins::usage(key, &cluster.plugins)));
        let advertisers = samplers::advertised_by_aggregators(cluster, name).unwrap_or_default();
        map.put_list("advertise", samplers::advertise(name, advertisers, endpoints));
    }
    map.into()
}

/// Writes a peers entry for producers that differ only in their names.
fn write_peers(producers: &[&Producer], updaters: &[&Updater]) -> Value {
    let mut map = Map::default();
    map.put("endpoints", folded(producers.iter().map(|producer| &producer.endpoint)));
    if let Some(producer) = producers.first() {
        map.put_all(producer.entries(Form::YamlInUnits));
    }
    // The producers in etcd have copies of their updaters, with times as written.
    map.put_list("updaters", updaters.iter().map(|updater| mapping(updater.entries(Form::Yaml))));
    map.into()
}

fn write_listener(listener: &ProducerListener, updaters: &[&Updater]) -> Value {
    let mut map = Map::default();
    map.put("name", scalar(&listener.name));
    if !listener.endpoints.is_empty() {
        map.put("names", folded(&listener.endpoints));
    }
    map.put_all(listener.entries(Form::YamlInUnits));
    map.put_list("updaters", updaters.iter().map(|updater| mapping(updater.entries(Form::YamlInUnits))));
    map.into()
}

/// An entry of the `aggregators` section, with part of what a group collects.
pub(crate) struct Entry<'c> {
    pub(crate) name: &'c Name,
    pub(crate) group: &'c AggregatorGroup,
    /// Whether this is the first entry of its group, which also holds the subscriptions, plugins and advertisements.
    pub(super) is_first: bool,
    /// Producers with equal settings, and their updaters.
    pub(super) peers: Vec<(Vec<&'c Producer>, Vec<&'c Updater>)>,
    /// Listeners, with the updaters of their advertised producers.
    pub(super) listeners: Vec<(&'c ProducerListener, Vec<&'c Updater>)>,
}

impl<'c> Entry<'c> {
    fn new(name: &'c Name, group: &'c AggregatorGroup, is_first: bool) -> Entry<'c> {
        Entry { name, group, is_first, peers: Vec::new(), listeners: Vec::new() }
    }
}

/// Returns the entries in file order.
pub(crate) fn entries(groups: &BTreeMap<Name, AggregatorGroup>) -> Vec<Entry<'_>> {
    let mut updaters: Vec<(&Updater, &Name, &AggregatorGroup)> = groups
        .iter()
        .flat_map(|(name, group)| group.updaters.iter().map(move |updater| (updater, name, group)))
        .collect();
    updaters.sort_by_key(|(updater, _, _)| &updater.name);
    let collected: BTreeMap<&Name, BTreeMap<&Name, Vec<&Producer>>> =
        groups.iter().map(|(name, group)| (name, producers_by_updater(group))).collect();
    let mut idle_listeners: BTreeMap<&Name, VecDeque<&ProducerListener>> =
        groups.iter().map(|(name, group)| (name, group.listeners.values().collect())).collect();

    let mut entries: Vec<Entry<'_>> = Vec::new();
    for (updater, name, group) in updaters {
        let producers = collected.get(name).and_then(|of_group| of_group.get(&updater.name));
        let continues = entries
            .last()
            .is_some_and(|entry| entry.name == name && (producers.is_none() || entry.listeners.is_empty()));
        if !continues {
            let is_first = entries.iter().all(|entry| entry.name != name);
            entries.push(Entry::new(name, group, is_first));
        }
        let Some(entry) = entries.last_mut() else { continue };
        match producers {
            Some(producers) => match entry.peers.last_mut() {
                Some((same, updaters)) if same == producers => updaters.push(updater),
                _ => entry.peers.push((producers.clone(), vec![updater])),
            },
            // No producer lists this updater, so it belongs to a listener.
            None => {
                if entry.listeners.is_empty()
                    && let Some(listener) = idle_listeners.get_mut(name).and_then(VecDeque::pop_front)
                {
                    entry.listeners.push((listener, Vec::new()));
                }
                if let Some((_, updaters)) = entry.listeners.last_mut() {
                    updaters.push(updater);
                }
            }
        }
    }
    for (name, group) in groups {
        let index = entries.iter().position(|entry| entry.name == name).unwrap_or_else(|| {
            entries.push(Entry::new(name, group, true));
            entries.len() - 1
        });
        let Some(entry) = entries.get_mut(index) else { continue };
        entry.peers.extend(producers_without_updaters(group).into_iter().map(|producers| (producers, Vec::new())));
        let idle = idle_listeners.remove(name).unwrap_or_default();
        entry.listeners.extend(idle.into_iter().map(|listener| (listener, Vec::new())));
    }
    entries
}

fn producers_by_updater(group: &AggregatorGroup) -> BTreeMap<&Name, Vec<&Producer>> {
    let mut by_updater: BTreeMap<&Name, Vec<&Producer>> = BTreeMap::new();
    for producer in group.producers.values() {
        for updater in &producer.updaters {
            by_updater.entry(updater).or_default().push(producer);
        }
    }
    by_updater
}

/// Returns the producers that have no updater, grouped by equal settings.
fn producers_without_updaters(group: &AggregatorGroup) -> Vec<Vec<&Producer>> {
    let mut alike: Vec<Vec<&Producer>> = Vec::new();
    for producer in group.producers.values().filter(|producer| producer.updaters.is_empty()) {
        let same = alike.iter_mut().find(|others| others.first().is_some_and(|other| are_alike(other, producer)));
        match same {
            Some(others) => others.push(producer),
            None => alike.push(vec![producer]),
        }
    }
    alike
}

/// Returns whether two producers differ only in their names.
fn are_alike(one: &Producer, other: &Producer) -> bool {
    let named = |producer: &Producer| Producer {
        name: one.name.clone(),
        daemon: one.daemon.clone(),
        daemon_group: one.daemon_group.clone(),
        endpoint: one.endpoint.clone(),
        ..producer.clone()
    };
    named(other) == *one
}
