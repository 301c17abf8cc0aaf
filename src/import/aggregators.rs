//! Groups aggregators whose configurations differ only in their producers.

use std::collections::{BTreeMap, BTreeSet};

use super::addresses::{Addresses, Node};
use super::matching::matcher;
use super::parsed::ParsedDaemon;
use super::remark::Remarks;
use super::selections::{ALL_PRODUCERS_REGEX, Form, Selection, Selector};
use crate::config::model::{
    AggregatorGroup, Plugin, PluginConfig, Producer, ProducerListener, StoragePolicy, Subscription, Updater, levels,
};
use crate::config::parse::plugins::PluginTable;
use crate::util::alternation::alternation;
use crate::util::{Name, hostlist};

/// The configuration that the aggregators of a group share.
struct GroupConfig {
    /// The aggregation level, or `None` for an aggregator without producers.
    level: Option<u32>,
    /// The name without its digits: `agg-1` and `agg-2` may form a group, but `left` and `right` may not.
    series: String,
    /// The updaters without their producers.
    updaters: Vec<Updater>,
    updater_selections: Vec<Selection>,
    listeners: Vec<ProducerListener>,
    subscriptions: Vec<Subscription>,
    /// The storage policies without their producers.
    stores: Vec<(StoragePolicy, Plugin)>,
    store_selections: Vec<Selection>,
    /// The metric sets that downstream daemons fetch from the aggregator. Empty if no daemon does.
    passed_on: BTreeSet<SetSelection>,
}

/// A field and a regular expression from an updater's `sets`, or `None` for all metric sets.
type SetSelection = Option<(&'static str, String)>;

impl GroupConfig {
    fn of(
        node: &Node,
        parsed: &ParsedDaemon,
        level: Option<u32>,
        passed_on: BTreeSet<SetSelection>,
        selector: &Selector<'_>,
        remarks: &mut Remarks,
    ) -> GroupConfig {
        // A storage policy applies to all producers by default.
        let mut convert = |expressions: &[String]| match expressions {
            [] => selector.convert(&[ALL_PRODUCERS_REGEX.to_owned()], (node, parsed), remarks),
            _ => selector.convert(expressions, (node, parsed), remarks),
        };
        let updater_selections = parsed.updaters.iter().map(|updater| convert(&updater.producers)).collect();
        let store_selections = parsed.policies.iter().map(|policy| convert(&policy.producers)).collect();
        let updaters = parsed.updaters.iter().map(|updater| Updater { producers: Vec::new(), ..updater.clone() });
        let stores = parsed.policies.iter().map(|policy| {
            (StoragePolicy { producers: Vec::new(), ..policy.clone() }, store_plugin(parsed, policy, remarks))
        });
        GroupConfig {
            level,
            series: node.name.replace(|c: char| c.is_ascii_digit(), ""),
            updaters: updaters.collect(),
            updater_selections,
            store_selections,
            listeners: parsed.listeners.clone(),
            subscriptions: parsed.subscriptions.clone(),
            stores: stores.collect(),
            passed_on,
        }
    }

    /// Returns whether two aggregators could form a group if they were configured alike. An aggregator without
    /// producers matches any level.
    fn has_same_level_and_series(&self, other: &GroupConfig) -> bool {
        let level = self.level.or(other.level);
        self.level.or(level) == other.level.or(level) && self.series == other.series
    }

    /// Describes the difference that keeps two aggregators from forming a group. Updater names are ignored.
    fn difference(&self, other: &GroupConfig) -> Option<String> {
        let nameless = |updater: &Updater| Updater { name: Name::from(""), ..updater.clone() };
        let are_compatible =
            |own: &[Selection], other| own.iter().zip(other).all(|(own, other)| own.is_compatible(other));
        if !self.updaters.iter().map(nameless).eq(other.updaters.iter().map(nameless))
            || !are_compatible(&self.updater_selections, &other.updater_selections)
        {
            return Some("their updaters differ in interval, offset or selection".to_owned());
        }
        if self.listeners != other.listeners {
            return Some("their `prdcr_listen_add` commands differ".to_owned());
        }
        if self.subscriptions != other.subscriptions {
            return Some("their `prdcr_subscribe` commands differ".to_owned());
        }
        if self.passed_on != other.passed_on && !self.passed_on.is_empty() && !other.passed_on.is_empty() {
            return Some("downstream daemons select different metric sets from them".to_owned());
        }
        if self.stores == other.stores && are_compatible(&self.store_selections, &other.store_selections) {
            return None;
        }
        let own = store_options(&self.stores).difference(&store_options(&other.stores)).next().cloned();
        Some(own.unwrap_or_else(|| "their storage policies differ".to_owned()))
    }

    fn is_compatible(&self, other: &GroupConfig) -> bool {
        self.has_same_level_and_series(other) && self.difference(other).is_none()
    }
}

/// Returns each option of the stores, worded as the reason why two aggregators differ.
fn store_options(stores: &[(StoragePolicy, Plugin)]) -> BTreeSet<String> {
    let mut options = BTreeSet::new();
    for (plugin, config) in
        stores.iter().flat_map(|(_, plugin)| plugin.config.iter().map(move |config| (plugin, config)))
    {
        if let PluginConfig::Attributes(attributes) = config {
            let describe = |(option, values): (&String, &Vec<String>)| {
                format!("only this aggregator has `{option}={}` for store `{}`", values.join(","), plugin.instance)
            };
            options.extend(attributes.iter().map(describe));
        }
    }
    options
}

/// An aggregator group that is being assembled.
struct DraftGroup<'n> {
    settings: GroupConfig,
    nodes: Vec<&'n Node>,
    producers: BTreeMap<Name, Producer>,
    /// The producers that any member starts.
    started: BTreeSet<Name>,
}

impl<'n> DraftGroup<'n> {
    fn join(&mut self, other: DraftGroup<'n>) {
        let GroupConfig { updater_selections, store_selections, .. } = &mut self.settings;
        let updaters = updater_selections.iter_mut().zip(other.settings.updater_selections);
        for (own, other) in updaters.chain(store_selections.iter_mut().zip(other.settings.store_selections)) {
            own.add(other);
        }
        self.nodes.extend(other.nodes);
        self.producers.extend(other.producers);
        self.started.extend(other.started);
    }
}

/// Returns the aggregator groups, keyed by hostlist. Updaters are numbered starting at the lowest level.
pub(super) fn groups(
    addresses: &Addresses,
    plugins: &mut PluginTable,
    remarks: &mut Remarks,
) -> BTreeMap<Name, AggregatorGroup> {
    let collecting = addresses.nodes.iter().filter(|node| !node.collects.is_empty());
    let sources = |node: &Node| node.collects.iter().map(|producer| producer.daemon.clone()).collect();
    let levels = levels(&collecting.map(|node| (node.name.clone(), sources(node))).collect());
    let mut found: Vec<DraftGroup<'_>> = Vec::new();
    let mut nodes: Vec<(&Node, &ParsedDaemon)> =
        addresses.nodes.iter().filter_map(|node| Some((node, node.parsed.as_ref()?))).collect();
    let collects = |parsed: &ParsedDaemon| parsed.is_aggregator() || !parsed.subscriptions.is_empty();
    nodes.retain(|(_, parsed)| collects(parsed) || !parsed.failover_peer.is_empty());
    nodes.sort_by_key(|(node, parsed)| (node.collects.is_empty(), !collects(parsed), &node.name));
    let mut selections = downstream_selections(&nodes);
    let selector = Selector::of(addresses);
    for (node, parsed) in nodes {
        let passed_on = selections.remove(&node.name).unwrap_or_default();
        let settings = GroupConfig::of(node, parsed, levels.get(&node.name).copied(), passed_on, &selector, remarks);
        let producers: BTreeMap<Name, Producer> =
            node.collects.iter().map(|producer| (producer.name.clone(), producer.clone())).collect();
        // An aggregator that adds a producer without starting it is a standby for the aggregator that starts it.
        let started = producers.keys().filter(|name| !node.standby.contains(*name)).cloned().collect();
        let own = DraftGroup { settings, nodes: vec![node], producers, started };
        let DraftGroup { settings, started, .. } = &own;
        let pair = found.iter_mut().find(|members| members.nodes.iter().any(|other| are_failover_pair(node, other)));
        match pair {
            Some(members) if !collects(parsed) || members.settings.difference(settings).is_none() => {
                members.join(own);
                continue;
            }
            Some(members) => {
                let difference = members.settings.difference(settings).unwrap_or_default();
                let text = format!(
                    "this aggregator and its failover peer are in separate groups, because {difference}. For failover, give them the same configuration"
                );
                remarks.add(&parsed.location, text);
            }
            None if !collects(parsed) => {
                let text =
                    "no imported aggregator names this daemon as its failover peer, so the daemon is in no group";
                remarks.add(&parsed.location, text.to_owned());
                continue;
            }
            None => {}
        }
        let alike = found.iter_mut().filter(|members| members.settings.is_compatible(settings));
        let (mut disjoint, mut overlapping): (Vec<_>, Vec<_>) =
            alike.partition(|members| members.started.is_disjoint(started));
        if let Some(members) = disjoint.first_mut() {
            members.join(own);
            continue;
        }
        if let Some(other) = overlapping.first_mut().and_then(|members| members.nodes.first()) {
            let text = format!(
                "this aggregator forms a separate group, because `{}` collects some of the same producers. To \
                 collect each producer only once, list both aggregators in the same `daemons` under `aggregators`",
                other.name
            );
            remarks.add(&parsed.location, text);
        }
        found.push(own);
    }
    remark_on_unstarted_producers(&found, remarks);
    remark_on_single_members(&found, remarks);
    found.sort_by(|a, b| sort_key(a).cmp(&sort_key(b)));
    let mut updaters = 0;
    found.into_iter().map(|members| build_group(members, &mut updaters, plugins)).collect()
}

/// Returns whether two daemons name each other in `failover_config`.
fn are_failover_pair(one: &Node, other: &Node) -> bool {
    let names = |node: &Node, peer: &Node| {
        let mut words = node.parsed.iter().flat_map(|parsed| &parsed.failover_peer);
        words.any(|word| *word == *peer.name || *word == peer.host)
    };
    names(one, other) && names(other, one)
}

/// Returns the metric sets that the aggregators select from each of them.
fn downstream_selections<'n>(aggregators: &[(&'n Node, &ParsedDaemon)]) -> BTreeMap<&'n Name, BTreeSet<SetSelection>> {
    let mut selections: BTreeMap<&Name, BTreeSet<SetSelection>> =
        aggregators.iter().map(|(node, _)| (&node.name, BTreeSet::new())).collect();
    for (node, parsed) in aggregators {
        for updater in &parsed.updaters {
            let is_selected = matcher(&updater.producers);
            for producer in &node.collects {
                let name = node.former_names.get(&producer.name).unwrap_or(&producer.name);
                let Some(selected) = selections.get_mut(&producer.daemon).filter(|_| is_selected(name)) else {
                    continue;
                };
                let sets = updater.sets.iter().filter(|set| set.regex != ".*");
                selected.extend(sets.clone().map(|set| Some((set.field.word(), set.regex.clone()))));
                if updater.sets.is_empty() || sets.count() < updater.sets.len() {
                    selected.insert(None);
                }
            }
        }
    }
    selections
        .values_mut()
        .filter(|selected| selected.contains(&None))
        .for_each(|selected| selected.retain(Option::is_none));
    selections
}

/// Remarks on producers that no aggregator starts, because maestro will start them.
fn remark_on_unstarted_producers(groups: &[DraftGroup<'_>], remarks: &mut Remarks) {
    for members in groups {
        for node in &members.nodes {
            let Some(parsed) = &node.parsed else { continue };
            for producer in node.standby.difference(&members.started) {
                let text = format!("no aggregator of this group starts producer `{producer}`. maestro will start it");
                remarks.add(&parsed.location, text);
            }
        }
    }
}

/// Explains why an aggregator is alone in its group, because such an aggregator has no failover.
fn remark_on_single_members(groups: &[DraftGroup<'_>], remarks: &mut Remarks) {
    for members in groups {
        let [Node { parsed: Some(parsed), .. }] = members.nodes.as_slice() else { continue };
        let candidates = groups.iter().filter(|other| members.settings.has_same_level_and_series(&other.settings));
        let different =
            candidates.filter_map(|other| Some((other.nodes.first()?, members.settings.difference(&other.settings)?)));
        if let Some((other, difference)) = different.into_iter().next() {
            let text = format!(
                "this aggregator and `{}` are in separate groups, because {difference}. For failover between the \
                 two, give them the same configuration",
                other.name
            );
            remarks.add(&parsed.location, text);
        }
    }
}

fn sort_key<'m>(members: &'m DraftGroup<'_>) -> (Option<u32>, Option<&'m Name>, Option<&'m Name>) {
    let DraftGroup { settings, nodes, .. } = members;
    (settings.level, settings.updaters.first().map(|updater| &updater.name), nodes.first().map(|node| &node.name))
}

fn build_group(members: DraftGroup<'_>, updaters: &mut usize, plugins: &mut PluginTable) -> (Name, AggregatorGroup) {
    let DraftGroup { settings, nodes, mut producers, .. } = members;
    let mut aggregators: Vec<Name> = nodes.into_iter().map(|node| node.name.clone()).collect();
    aggregators.sort();
    let mut group = AggregatorGroup { subscriptions: settings.subscriptions, ..AggregatorGroup::default() };
    for (updater, selection) in settings.updaters.into_iter().zip(&settings.updater_selections) {
        let name = Name::from(format!("updtr_{updaters}"));
        *updaters += 1;
        group.updaters.push(Updater { name, producers: selection.expressions(), ..updater });
    }
    attach_updaters(&group.updaters, &mut producers);
    for ((policy, plugin), selection) in settings.stores.into_iter().zip(&settings.store_selections) {
        let plugin = plugins.add_inline(plugin, &aggregators);
        let producers = stored_producers(selection, &producers);
        group.stores.insert(policy.name.clone(), StoragePolicy { plugin, producers, ..policy });
    }
    group.listeners = settings.listeners.into_iter().map(|listener| (listener.name.clone(), listener)).collect();
    let name = Name::from(hostlist::fold(&aggregators));
    (name, AggregatorGroup { aggregators, producers: producers.into(), ..group })
}

/// Attaches each updater to the producers that have the same attributes as the first producer it selects. The YAML file
/// lists an updater in the entry of its producers.
fn attach_updaters(updaters: &[Updater], producers: &mut BTreeMap<Name, Producer>) {
    let attributes = |producer: &Producer| {
        let empty = Name::from("");
        Producer { name: empty.clone(), daemon: empty.clone(), endpoint: empty, ..producer.clone() }
    };
    let kinds: Vec<(Name, Producer)> = producers.iter().map(|(name, each)| (name.clone(), attributes(each))).collect();
    // An updater for all producers would miss those whose entry has other updaters.
    let needs_one_entry = updaters.iter().any(|updater| updater.producers == [ALL_PRODUCERS_REGEX]);
    for updater in updaters {
        let is_selected = matcher(&updater.producers);
        let first = kinds.iter().find(|(name, _)| needs_one_entry || is_selected(name));
        let Some((_, first)) = first.or(kinds.first()) else { return };
        for (producer, _) in producers.values_mut().zip(&kinds).filter(|(_, (_, kind))| kind == first) {
            producer.updaters.push(updater.name.clone());
        }
    }
}

/// Returns the `producers` of a storage policy. A name also covers the shares of its producer, but stands for all
/// producers of a daemon with that name.
fn stored_producers(selection: &Selection, producers: &BTreeMap<Name, Producer>) -> Vec<String> {
    match selection.form() {
        Form::All => Vec::new(),
        Form::Names(names) if !names.is_empty() => {
            let others = producers.values().filter(|producer| !names.contains(&producer.name));
            let ambiguous: BTreeSet<&Name> = others.map(|producer| &producer.daemon).collect();
            let text =
                |name: &Name| if ambiguous.contains(name) { alternation([name.as_str()]) } else { name.to_string() };
            names.iter().map(text).collect()
        }
        _ => selection.expressions(),
    }
}

fn store_plugin(parsed: &ParsedDaemon, policy: &StoragePolicy, remarks: &mut Remarks) -> Plugin {
    let plugin = parsed.plugins.iter().find(|plugin| plugin.instance == policy.plugin);
    if plugin.is_none() {
        remarks.add(
            &parsed.location,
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
