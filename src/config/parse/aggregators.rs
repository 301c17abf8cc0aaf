//! `aggregators`: reads groups of daemons, what they collect, and what they subscribe to.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use foldhash::HashSet;
use itertools::Itertools;

use super::advertise::{self, Advertisement};
use super::daemons::{Daemons, Owner};
use super::listeners;
use super::plugins::{self, PluginTable, PluginUse};
use super::{samplers, updaters};
use crate::config::model::{AggregatorGroup, Producer, ProducerKind, Subscription, Updater};
use crate::config::yaml::diagnostic::{Position, Report};
use crate::config::yaml::fields::Fields;
use crate::config::yaml::names::Names;
use crate::config::yaml::node::Node;
use crate::config::yaml::places::ClusterPart;
use crate::config::yaml::record::Record;
use crate::config::yaml::suggestions::abbreviated;
use crate::util::words::are;
use crate::util::{Interval, Name};

/// Groups of aggregators whose plugin references have not been looked up in the [`PluginTable`] yet.
#[derive(Default)]
pub(super) struct PendingGroups {
    groups: BTreeMap<Name, AggregatorGroup>,
    plugins: BTreeMap<Name, Vec<PluginUse>>,
    /// The group, the position and the endpoints of each peers entry with `type: advertised`.
    advertised: Vec<(Name, Position, Vec<Name>)>,
}

/// Reads the `aggregators` section. Entries with the same hostlist form one group. The advertisements of aggregators
/// are added to `samplers`.
pub(super) fn read_section(
    section: &[Node],
    daemons: &Daemons,
    samplers: &mut samplers::PendingGroups,
    report: &Report,
) -> PendingGroups {
    let pending = PendingGroups::default();
    let mut reader = AggregatorsReader {
        daemons,
        samplers,
        report,
        updaters: 0,
        claimed: BTreeMap::new(),
        with_reconnect: BTreeMap::new(),
        pending,
    };
    for node in section {
        if let Some(fields) = Fields::of(node, "an aggregators entry", report) {
            reader.read_entry(&fields);
        }
    }
    for (name, group) in &mut reader.pending.groups {
        let default = group.default_reconnect(&daemons.by_name);
        let written = reader.with_reconnect.remove(name).unwrap_or_default();
        for producer in group.producers.values_mut().filter(|producer| producer.reconnect != default) {
            if !written.contains(&producer.name) {
                producer.reconnect = default.clone();
            }
        }
    }
    reader.pending
}

impl PendingGroups {
    /// Removes the producers whose endpoints advertise themselves to a group that listens for them: the group does not
    /// connect to them as well.
    pub(super) fn remove_advertised_producers(
        &mut self,
        daemons: &Daemons,
        advertisements: &[&Advertisement],
        report: &Report,
    ) {
        for (group, position, endpoints) in std::mem::take(&mut self.advertised) {
            let listener = self.groups.get_mut(&group).and_then(|group| group.listeners.values_mut().next());
            match listener {
                Some(listener) => listener.endpoints.extend(endpoints),
                None => report.error(
                    position,
                    format!("`type: advertised` requires a listener, but group `{group}` has no `prdcr_listen`"),
                    "add `prdcr_listen: [ { name: … } ]` to the group, or write `type: active`",
                ),
            }
        }
        let by_address = advertisements.iter().flat_map(|each| {
            each.advertiser.targets.iter().map(move |target| ((target.host.as_str(), target.port), each))
        });
        let by_address = by_address.into_group_map();
        for group in self.groups.values_mut().filter(|group| !group.listeners.is_empty()) {
            let listening = group.aggregators.iter().filter_map(|name| daemons.by_name.get(name));
            let addresses: BTreeSet<(&str, u16)> = listening
                .flat_map(|daemon| daemon.endpoints.iter().map(|endpoint| (daemon.host_of(endpoint), endpoint.port)))
                .collect();
            let received = addresses.iter().filter_map(|address| by_address.get(address)).flatten();
            let expected = group.listeners.values().flat_map(|listener| &listener.endpoints);
            let advertised: BTreeSet<&Name> =
                received.flat_map(|advertisement| &advertisement.endpoints).chain(expected).collect();
            group.producers.retain(|name, _| !advertised.contains(name));
        }
    }

    /// Resolves the plugins that run on the aggregators, in the order of the group names.
    pub(super) fn resolve(self, table: &mut PluginTable, report: &Report) -> BTreeMap<Name, AggregatorGroup> {
        let PendingGroups { mut groups, plugins, .. } = self;
        for (name, uses) in plugins {
            let Some(group) = groups.get_mut(&name) else { continue };
            for used in uses {
                let Some(key) = plugins::resolve(&used, &group.aggregators, table, report) else { continue };
                if !group.plugins.contains(&key) {
                    group.plugins.push(key);
                }
            }
        }
        groups
    }
}

struct AggregatorsReader<'a> {
    daemons: &'a Daemons,
    samplers: &'a mut samplers::PendingGroups,
    report: &'a Report,
    /// The number of updaters read so far.
    updaters: usize,
    /// The group of each aggregator, and the position at which the aggregator is listed.
    claimed: BTreeMap<Name, (Name, Position)>,
    /// The producers of each group for which an entry has `reconnect`.
    with_reconnect: BTreeMap<Name, HashSet<Name>>,
    pending: PendingGroups,
}

struct Peers {
    endpoints: Names,
    daemons: Option<Names>,
    /// The position of `type: advertised`, if the entry has that type.
    advertised: Option<Position>,
    template: Producer,
    /// The position of `reconnect`, if the entry has that key.
    reconnect: Option<Position>,
    updaters: Vec<Updater>,
}

impl AggregatorsReader<'_> {
    fn read_entry(&mut self, fields: &Fields<'_>) {
        let names = fields.required_names("daemons");
        let peers: Vec<Peers> = fields.items("peers").iter().filter_map(|node| self.read_peers(node)).collect();
        let mut listeners = Vec::new();
        let mut updaters: Vec<Updater> = peers.iter().flat_map(|peers| peers.updaters.clone()).collect();
        for node in fields.items("prdcr_listen") {
            let Some(fields) = Fields::of(node, "a prdcr_listen entry", self.report) else { continue };
            listeners.extend(listeners::read(&fields, self.daemons));
            updaters.extend(updaters::read_all(&fields, &mut self.updaters));
            fields.report_unknown_keys();
        }
        let position = fields.value_position("peers");
        let subscriptions = fields.each("subscribe", read_subscription);
        let plugins = fields.each("plugins", plugins::read_use);
        let advertise = fields.items("advertise");
        fields.report_unknown_keys();
        let Some(names) = names else { return };

        let name = names.written.clone();
        self.report.record_position(ClusterPart::Peers(name.clone()), position);
        let aggregators = self.claim_aggregators(&name, &names);
        let advertisements: Vec<Advertisement> = advertise
            .iter()
            .filter_map(|node| advertise::read(node, &names, &aggregators, self.daemons, self.report))
            .collect();
        if !advertisements.is_empty() {
            samplers::add(self.samplers, name.clone(), aggregators.clone(), advertisements);
        }
        let mut group = self.pending.groups.remove(&name).unwrap_or_default();
        group.aggregators = aggregators;
        group.updaters.extend(updaters);
        group.subscriptions.extend(subscriptions);
        listeners::add(&mut group.listeners, listeners, self.report);
        for peers in peers {
            match peers.advertised {
                Some(position) => {
                    let endpoints = self.daemons.resolve_endpoints(&peers.endpoints, self.report);
                    self.pending.advertised.push((name.clone(), position, endpoints));
                }
                None => self.add_producers(&name, &mut group, peers),
            }
        }
        self.pending.groups.insert(name.clone(), group);
        self.pending.plugins.entry(name).or_default().extend(plugins);
    }

    /// Assigns the named daemons to `group` and returns them. Reports daemons that are already in another group.
    fn claim_aggregators(&mut self, group: &Name, names: &Names) -> Vec<Name> {
        let mut aggregators = self.daemons.resolve(names, self.report);
        aggregators.sort();
        aggregators.dedup();
        let claimed = |name: &&Name| self.claimed.get(*name).is_some_and(|(other, _)| other != group);
        let taken: Vec<&Name> = aggregators.iter().filter(claimed).collect();
        if let Some((other, position)) = taken.first().and_then(|name| self.claimed.get(*name)) {
            let message = format!(
                "{} {} already in group `{other}` (line {})",
                abbreviated(&taken),
                are(taken.len()),
                position.line
            );
            let help = format!(
                "list each aggregator in only one entry. Move the `peers` of this entry to the entry for `{other}`, or \
                 remove {} from that entry and copy its `peers` here",
                abbreviated(&taken)
            );
            self.report.error(names.position, message, help);
        }
        for name in &aggregators {
            self.claimed.entry(name.clone()).or_insert_with(|| (group.clone(), names.position));
        }
        aggregators
    }

    fn read_peers(&mut self, node: &Node) -> Option<Peers> {
        let fields = Fields::of(node, Producer::WHAT, self.report)?;
        let daemons = fields.names("daemons");
        let endpoints = match (fields.get_or_misspelled("endpoints"), &daemons) {
            (None, Some(daemons)) => self.daemons.endpoints_to_collect_from(daemons, self.report),
            // The error in `daemons` has been reported.
            (None, None) if fields.get("daemons").is_some() => None,
            _ => fields.required_names("endpoints"),
        };
        let template = Producer::of(&fields);
        let reconnect = fields.get("reconnect").map(|_| fields.value_position("reconnect"));
        let is_advertised = fields.text("type").is_some_and(|word| word.eq_ignore_ascii_case(ADVERTISED_TYPE));
        let advertised = is_advertised.then(|| fields.value_position("type"));
        let updaters = updaters::read_all(&fields, &mut self.updaters);
        fields.report_unknown_keys();
        let template = template?;
        if template.kind == ProducerKind::Active {
            check_reconnect(&template.reconnect, fields.value_position("reconnect"), self.report);
        }
        let endpoints = endpoints.filter(|names| {
            let texts = [&template.rail, &template.quota, &template.rx_rate].into_iter().flatten();
            let copied = texts.map(String::len).sum::<usize>() + updaters.len() * size_of::<Name>();
            self.report.try_reserve(names.list.len(), size_of::<Producer>() + copied, names.position)
        });
        let template = Producer { updaters: updaters.iter().map(|updater| updater.name.clone()).collect(), ..template };
        Some(Peers { endpoints: endpoints?, daemons, advertised, template, reconnect, updaters })
    }

    fn add_producers(&mut self, group_name: &Name, group: &mut AggregatorGroup, peers: Peers) {
        let Peers { endpoints, daemons, template, reconnect, .. } = peers;
        let owners: Option<HashSet<Name>> =
            daemons.map(|daemons| self.daemons.resolve(&daemons, self.report).into_iter().collect());
        let mut foreign = Vec::new();
        let mut own = Vec::new();
        let mut disagreeing = Vec::new();
        let names = self.daemons.resolve_endpoints(&endpoints, self.report);
        if let Some((position, first)) = reconnect.zip(names.first()) {
            self.report.record_position(ClusterPart::Reconnect(group_name.clone(), first.clone()), position);
            self.with_reconnect.entry(group_name.clone()).or_default().extend(names.iter().cloned());
        }
        for name in names {
            let Some(Owner { daemon, group: daemon_group, .. }) = self.daemons.owner_of(&name) else { continue };
            if owners.as_ref().is_some_and(|owners| !owners.contains(daemon)) {
                foreign.push(name);
            } else if group.aggregators.binary_search(daemon).is_ok() {
                own.push(name);
            } else {
                let producer = Producer {
                    name: name.clone(),
                    daemon: daemon.clone(),
                    daemon_group: daemon_group.clone(),
                    endpoint: name.clone(),
                    ..template.clone()
                };
                if !add_producer(group, producer) {
                    disagreeing.push(name);
                }
            }
        }
        let report = |names: &[Name], message: &str, help: &str| {
            if !names.is_empty() {
                self.report.error(endpoints.position, format!("{message} {}", abbreviated(names)), help);
            }
        };
        let help = "add the missing daemons to `daemons`, or remove `daemons` from this peers entry";
        report(&foreign, "`daemons` does not include the daemon of", help);
        report(
            &own,
            "a group cannot collect from its own aggregators:",
            "list only endpoints of daemons outside the group",
        );
        let help = "list each endpoint in only one peers entry of the group, or give both entries the same settings";
        report(&disagreeing, "another peers entry of this group has different settings for", help);
    }
}

/// Adds a producer to a group. An endpoint that two entries list becomes one producer with the updaters of both.
/// Returns `false` if the other settings of the two entries differ.
fn add_producer(group: &mut AggregatorGroup, producer: Producer) -> bool {
    let earlier = match group.producers.entry(producer.name.clone()) {
        Entry::Occupied(earlier) => earlier.into_mut(),
        Entry::Vacant(vacant) => {
            vacant.insert(producer);
            return true;
        }
    };
    let agree = Producer { updaters: earlier.updaters.clone(), ..producer.clone() } == *earlier;
    if agree {
        let further = producer.updaters.into_iter().filter(|updater| !earlier.updaters.contains(updater));
        earlier.updaters.extend(further.collect::<Vec<_>>());
    }
    agree
}

/// A reconnect interval below this gets a warning, because it loads the aggregator for little benefit.
const SHORT_RECONNECT_US: i64 = 100_000;

fn check_reconnect(reconnect: &Interval, position: Position, report: &Report) {
    let Some(us) = reconnect.us() else { return };
    if report.has_diagnostic_at(position) {
        return;
    }
    let written = reconnect.as_written();
    if us < SHORT_RECONNECT_US {
        let message =
            format!("with `reconnect: {written}`, the aggregator retries each unreachable producer {}", how_often(us));
        report.warning(position, message, "remove `reconnect` to use the default");
    }
}

fn how_often(us: i64) -> String {
    match us {
        ..=0 => "continuously".into(),
        us => format!("{} times per second", 1_000_000 / us),
    }
}

/// The type of producers that advertise themselves: the group listens for them, and does not connect.
const ADVERTISED_TYPE: &str = "advertised";

fn read_subscription(node: &Node, report: &Report) -> Option<Subscription> {
    let subscription = Subscription::read_whole(node, report)?;
    match subscription.sources().count() {
        0 => {
            let help = "add `stream`, `message_tag` or `message_channel`";
            report.error(node.position, "this subscription names no stream or message", help);
        }
        1 => {}
        _ => report.error(
            node.position,
            "a subscription can have only one of `stream`, `message_tag` and `message_channel`",
            "write a separate subscription for each key",
        ),
    }
    if subscription.stream.is_some() && subscription.rx_rate.as_deref().is_some_and(|rate| rate != "-1") {
        let help = "remove `rx_rate`, or publish the data as messages and subscribe with `message_tag`";
        report.warning(node.position, "ldmsd does not apply `rx_rate` to a stream", help);
    }
    Some(subscription)
}
