//! Finds groups of aggregators: those whose files are alike but for their producers.

use std::collections::{BTreeMap, BTreeSet};

use super::addresses::{Addresses, Node};
use super::remark::Remarks;
use super::stated::Stated;
use crate::cluster::{
    AggregatorGroup, Plugin, PluginConfig, Producer, ProducerListener, StoragePolicy, Subscription, Updater, levels,
};
use crate::notation::{Name, hostlist};
use crate::spec::plugins::PluginTable;

/// An expression that matches all producers.
const ALL: &str = ".*";

/// The configuration that the aggregators of a group share.
#[derive(PartialEq, Eq)]
struct Kind {
    /// `None` for one that collects nothing at the moment.
    level: Option<u32>,
    /// The name without its numbers: `agg-1` and `agg-2` may be a group, `left` and `right` are none.
    series: String,
    updaters: Vec<Updater>,
    listeners: Vec<ProducerListener>,
    subscriptions: Vec<Subscription>,
    stores: Vec<(StoragePolicy, Plugin)>,
}

impl Kind {
    fn of(node: &Node, stated: &Stated, level: Option<u32>, remarks: &mut Remarks) -> Kind {
        let updaters = stated
            .updaters
            .iter()
            .map(|updater| Updater { producers: selection(&updater.producers, &node.collects), ..updater.clone() });
        let stores = stated.policies.iter().map(|policy| {
            let mut stored = policy.clone();
            stored.producers = selection(&policy.producers, &node.collects);
            // All of them is what a policy stores from where nothing is said.
            stored.producers.retain(|expression| expression != ALL);
            (stored, store(stated, policy, remarks))
        });
        Kind {
            level,
            series: node.name.replace(|c: char| c.is_ascii_digit(), ""),
            updaters: updaters.collect(),
            listeners: stated.listeners.clone(),
            subscriptions: stated.subscriptions.clone(),
            stores: stores.collect(),
        }
    }

    /// Whether two aggregators may be of one group, were they configured alike. One that collects nothing may be on any
    /// level.
    fn is_near(&self, other: &Kind) -> bool {
        let level = self.level.or(other.level);
        self.level.or(level) == other.level.or(level) && self.series == other.series
    }

    /// The difference that keeps two aggregators from being of one group. The names of updaters have no meaning.
    fn difference(&self, other: &Kind) -> Option<String> {
        let nameless = |updater: &Updater| Updater { name: Name::from(""), ..updater.clone() };
        if !self.updaters.iter().map(nameless).eq(other.updaters.iter().map(nameless)) {
            return Some("their updaters differ in interval, offset or selection".to_owned());
        }
        if self.listeners != other.listeners {
            return Some("their `prdcr_listen_add` commands differ".to_owned());
        }
        if self.subscriptions != other.subscriptions {
            return Some("their `prdcr_subscribe` commands differ".to_owned());
        }
        if self.stores == other.stores {
            return None;
        }
        let own = store_options(&self.stores).difference(&store_options(&other.stores)).next().cloned();
        Some(own.unwrap_or_else(|| "their storage policies differ".to_owned()))
    }

    fn fits(&self, other: &Kind) -> bool {
        self.is_near(other) && self.difference(other).is_none()
    }
}

/// Each option of the stores, worded as the reason why two aggregators differ.
fn store_options(stores: &[(StoragePolicy, Plugin)]) -> BTreeSet<String> {
    let mut options = BTreeSet::new();
    for (plugin, config) in
        stores.iter().flat_map(|(_, plugin)| plugin.config.iter().map(move |config| (plugin, config)))
    {
        if let PluginConfig::Attributes(attributes) = config {
            let in_words = |(option, values): (&String, &Vec<String>)| {
                format!("only this aggregator has `{option}={}` for store `{}`", values.join(","), plugin.instance)
            };
            options.extend(attributes.iter().map(in_words));
        }
    }
    options
}

struct Members<'n> {
    kind: Kind,
    nodes: Vec<&'n Node>,
    producers: BTreeMap<Name, Producer>,
    /// The producers that any of them has started.
    started: BTreeSet<Name>,
}

/// The groups by their hostlists. Their updaters are numbered from the lowest level on.
pub(super) fn groups(
    addresses: &Addresses,
    plugins: &mut PluginTable,
    remarks: &mut Remarks,
) -> BTreeMap<Name, AggregatorGroup> {
    let collecting = addresses.nodes.iter().filter(|node| !node.collects.is_empty());
    let sources = |node: &Node| node.collects.iter().map(|producer| producer.daemon.clone()).collect();
    let levels = levels(&collecting.map(|node| (node.name.clone(), sources(node))).collect());
    let mut found: Vec<Members<'_>> = Vec::new();
    let mut nodes: Vec<(&Node, &Stated)> =
        addresses.nodes.iter().filter_map(|node| Some((node, node.stated.as_ref()?))).collect();
    nodes.retain(|(_, stated)| stated.is_aggregator() || !stated.subscriptions.is_empty());
    nodes.sort_by_key(|(node, _)| (node.collects.is_empty(), &node.name));
    for (node, stated) in nodes {
        let kind = Kind::of(node, stated, levels.get(&node.name).copied(), remarks);
        let producers: BTreeMap<Name, Producer> =
            node.collects.iter().map(|producer| (producer.name.clone(), producer.clone())).collect();
        // An aggregator that has not started a producer that it knows takes over from the one that has.
        let started = producers.keys().filter(|name| !node.stands_by.contains(*name)).cloned().collect();
        let alike = found.iter_mut().filter(|members| members.kind.fits(&kind));
        let (mut apart, mut shared): (Vec<_>, Vec<_>) =
            alike.partition(|members| members.started.is_disjoint(&started));
        if let Some(members) = apart.first_mut() {
            members.nodes.push(node);
            members.producers.extend(producers);
            members.started.extend(started);
            continue;
        }
        if let Some(other) = shared.first_mut().and_then(|members| members.nodes.first()) {
            let text = format!(
                "this aggregator forms a separate group, because `{}` collects some of the same producers. To \
                 collect each producer only once, list both aggregators in the same `daemons` under `aggregators`",
                other.name
            );
            remarks.add(&stated.place, text);
        }
        found.push(Members { kind, nodes: vec![node], producers, started });
    }
    remark_on_idle(&found, remarks);
    remark_on_lonely(&found, remarks);
    found.sort_by(|a, b| order(a).cmp(&order(b)));
    let mut updaters = 0;
    found.into_iter().map(|members| group(members, &mut updaters, plugins)).collect()
}

/// Says which producers no aggregator has started, since maestro starts them.
fn remark_on_idle(groups: &[Members<'_>], remarks: &mut Remarks) {
    for members in groups {
        for node in &members.nodes {
            let Some(stated) = &node.stated else { continue };
            for producer in node.stands_by.difference(&members.started) {
                let text = format!("no aggregator of this group starts producer `{producer}`. maestro will start it");
                remarks.add(&stated.place, text);
            }
        }
    }
}

/// Says what keeps an aggregator alone, since nobody takes over from it.
fn remark_on_lonely(groups: &[Members<'_>], remarks: &mut Remarks) {
    for members in groups {
        let [Node { stated: Some(stated), .. }] = members.nodes.as_slice() else { continue };
        let near = groups.iter().filter(|other| members.kind.is_near(&other.kind));
        let different = near.filter_map(|other| Some((other.nodes.first()?, members.kind.difference(&other.kind)?)));
        if let Some((other, difference)) = different.into_iter().next() {
            let text = format!(
                "this aggregator and `{}` are in separate groups, because {difference}. For failover between the \
                 two, give them the same configuration",
                other.name
            );
            remarks.add(&stated.place, text);
        }
    }
}

fn order<'m>(members: &'m Members<'_>) -> (Option<u32>, Option<&'m Name>, Option<&'m Name>) {
    let Members { kind, nodes, .. } = members;
    (kind.level, kind.updaters.first().map(|updater| &updater.name), nodes.first().map(|node| &node.name))
}

fn group(members: Members<'_>, updaters: &mut usize, plugins: &mut PluginTable) -> (Name, AggregatorGroup) {
    let Members { kind, nodes, mut producers, .. } = members;
    let mut aggregators: Vec<Name> = nodes.into_iter().map(|node| node.name.clone()).collect();
    aggregators.sort();
    let mut group = AggregatorGroup { subscriptions: kind.subscriptions, ..AggregatorGroup::default() };
    for updater in kind.updaters {
        let name = Name::from(format!("updtr_{updaters}"));
        *updaters += 1;
        ask_for(&name, &updater, &mut producers);
        group.updaters.push(Updater { name, ..updater });
    }
    for (policy, plugin) in kind.stores {
        let plugin = plugins.add_inline(plugin, &aggregators);
        group.stores.insert(policy.name.clone(), StoragePolicy { plugin, ..policy });
    }
    group.listeners = kind.listeners.into_iter().map(|listener| (listener.name.clone(), listener)).collect();
    let name = Name::from(hostlist::fold(&aggregators));
    (name, AggregatorGroup { aggregators, producers: producers.into(), ..group })
}

/// Notes an updater at the producers that are like the first one that it fetches from. It stands in their entry.
fn ask_for(name: &Name, updater: &Updater, producers: &mut BTreeMap<Name, Producer>) {
    let is_meant = selected_by(&updater.producers);
    let attributes = |producer: &Producer| {
        let nobody = Name::from("");
        let (daemon, endpoint) = (nobody.clone(), nobody.clone());
        Producer { name: nobody, daemon, endpoint, updaters: Vec::new(), ..producer.clone() }
    };
    let Some(first) =
        producers.values().find(|producer| is_meant(producer)).or(producers.values().next()).map(attributes)
    else {
        return;
    };
    for producer in producers.values_mut().filter(|producer| attributes(producer) == first) {
        producer.updaters.push(name.clone());
    }
}

/// Whether a producer is one that any of the expressions means.
fn selected_by(expressions: &[String]) -> impl Fn(&Producer) -> bool + use<> {
    let compiled: Vec<_> = expressions.iter().filter_map(|expression| ::regex::Regex::new(expression).ok()).collect();
    move |producer| compiled.iter().any(|expression| expression.is_match(&producer.name))
}

/// The expressions of an updater's producers, or one for all if they match all that there are.
fn selection(expressions: &[String], producers: &[Producer]) -> Vec<String> {
    if producers.iter().all(selected_by(expressions)) { vec![ALL.to_owned()] } else { expressions.to_vec() }
}

fn store(stated: &Stated, policy: &StoragePolicy, remarks: &mut Remarks) -> Plugin {
    let plugin = stated.plugins.iter().find(|plugin| plugin.instance == policy.plugin);
    if plugin.is_none() {
        remarks.add(
            &stated.place,
            format!(
                "store plugin `{}` is used but never loaded, so its options are unknown. Add its `config` to the \
                 YAML file",
                policy.plugin
            ),
        );
    }
    let configs = plugin.iter().flat_map(|plugin| &plugin.configs);
    let config = configs.map(|options| {
        let mut attributes: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (option, value) in options {
            attributes.entry(option.clone()).or_default().extend(value.clone());
        }
        PluginConfig::Attributes(attributes)
    });
    Plugin {
        instance: policy.plugin.clone(),
        plugin: plugin.map_or_else(|| policy.plugin.to_string(), |plugin| plugin.library.clone()),
        interval: None,
        offset: None,
        exclusive_thread: false,
        config: config.collect(),
    }
}
