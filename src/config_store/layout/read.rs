//! Builds a [`Cluster`] from its keys and values, and validates the references between them.

use std::collections::BTreeMap;

use super::LayoutError;
use super::cursor::Cursor;
use super::{advertising_daemons, daemon_names_by_endpoint, infer_daemon_groups, updater_matching_copy};
use crate::config::model::{
    Advertiser, AdvertiserTarget, AggregatorGroup, Cluster, Daemon, Endpoint, Plugin, Producer, ProducerListener,
    SamplerGroup, StoragePolicy, Subscription, Updater,
};
use crate::config::parse::plugins::PluginTable;
use crate::config_store::tree::{self, Tree};
use crate::util::shared::ShrinkToFit;
use crate::util::{Name, Shared, hostlist};

/// Reads a cluster as [`super::write()`] lays it out, or as either version of the Python maestro does.
///
/// Sections that do not belong to the layout (`last_updated`) are ignored.
///
/// # Errors
///
/// [`LayoutError`] for the first key that is missing or has an invalid value. This includes references to daemons,
/// endpoints and plugins that do not exist.
pub fn read(tree: &Tree) -> Result<Cluster, LayoutError> {
    let node = tree::unflatten(tree)?;
    let root = Cursor::root(&node);
    complete(read_topology(&root)?, &root)
}

/// The part of a cluster that can be read without knowing the plugins and where they run. Its daemons and producers are
/// the bulk of the cluster and rarely change.
pub(super) struct Topology {
    pub(super) daemons: Shared<BTreeMap<Name, Daemon>>,
    /// The daemons without a `group` key in etcd, whose group must be inferred.
    pub(super) ungrouped: Vec<Name>,
    /// The aggregator groups. Their plugins and stores are filled in by [`complete`].
    pub(super) groups: BTreeMap<Name, AggregatorGroup>,
}

/// Reads the rest of a cluster on top of its topology.
pub(super) fn complete(topology: Topology, root: &Cursor<'_>) -> Result<Cluster, LayoutError> {
    let Topology { mut daemons, ungrouped, mut groups } = topology;
    let plugins = root.at("plugins").each(|cursor, key| Ok((key.clone(), read_plugin(cursor, &key, "instance")?)))?;
    let mut plugins = PluginTable::new(plugins);
    let mut samplers = read_samplers(&root.at("samplers"), &daemons, &mut plugins)?;
    read_advertising_aggregators(&root.at("advertisers"), &groups, &mut samplers)?;
    for (name, group) in &mut groups {
        // Every aggregator of a group has the same plugins.
        if let Some((_, first)) = root.at("aggregators").at(name).children().next() {
            group.plugins = read_plugin_uses(&first.at("plugins"), &group.aggregators, &mut plugins)?;
        }
    }
    read_stores(&root.at("stores"), &mut groups, &mut plugins)?;

    if !ungrouped.is_empty() {
        let group_of = infer_daemon_groups(&groups, &samplers);
        for name in ungrouped {
            if let Some(daemon) = daemons.get_mut(&name) {
                daemon.group = group_of(&name);
            }
        }
    }
    for (name, group) in &samplers {
        check_daemons(&daemons, &group.daemons, root.at("samplers").at(name))?;
    }
    for section in ["producers", "updaters", "stores", "prdcr_listeners"] {
        if let Some((name, cursor)) = root.at(section).named().find(|(name, _)| !groups.contains_key(name)) {
            return Err(cursor.invalid(format!("aggregator group `{name}` is not defined")));
        }
    }
    Ok(Cluster { daemons, groups, samplers, plugins: plugins.into_plugins() })
}

pub(super) fn read_topology(root: &Cursor<'_>) -> Result<Topology, LayoutError> {
    let (daemons, ungrouped) = read_daemons(&root.at("daemons"))?;
    let groups = read_groups(root)?;
    for (name, group) in &groups {
        check_daemons(&daemons, &group.aggregators, root.at("aggregators").at(name))?;
        for producer in group.producers.values() {
            let daemon = daemons.get(&producer.daemon);
            let has_endpoint = |daemon: &Daemon| daemon.endpoints.iter().any(|e| e.name == producer.endpoint);
            if !daemon.is_some_and(has_endpoint) {
                let cursor = root.at("producers").at(name).at(&producer.name);
                let message = format!("daemon `{}` has no endpoint `{}`", producer.daemon, producer.endpoint);
                return Err(cursor.invalid(message));
            }
        }
    }
    Ok(Topology { daemons: daemons.into(), ungrouped, groups })
}

fn check_daemons(daemons: &BTreeMap<Name, Daemon>, names: &[Name], cursor: Cursor<'_>) -> Result<(), LayoutError> {
    match names.iter().find(|name| !daemons.contains_key(*name)) {
        Some(daemon) => Err(cursor.invalid(format!("daemon `{daemon}` is not defined"))),
        None => Ok(()),
    }
}

/// Reads the daemons. Also returns the names of the daemons without a `group` key.
fn read_daemons(section: &Cursor<'_>) -> Result<(BTreeMap<Name, Daemon>, Vec<Name>), LayoutError> {
    let mut daemons = BTreeMap::new();
    let mut ungrouped = Vec::new();
    for (name, cursor) in section.named() {
        if cursor.at("addr").leaf().is_some() {
            let group = match cursor.text("group") {
                Some(group) => group.into(),
                None => {
                    ungrouped.push(name.clone());
                    name.clone()
                }
            };
            daemons.insert(name.clone(), read_daemon(&cursor, name, group)?);
        } else {
            // The layout of 2024: the name is the hostlist of a group.
            for (daemon, cursor) in cursor.named() {
                daemons.insert(daemon.clone(), read_daemon(&cursor, daemon, name.clone())?);
            }
        }
    }
    Ok((daemons.dense(), ungrouped))
}

fn read_daemon(cursor: &Cursor<'_>, name: Name, group: Name) -> Result<Daemon, LayoutError> {
    let mut endpoints: Vec<Endpoint> = cursor.at("endpoints").each(|cursor, name| {
        Ok(Endpoint { name, host: cursor.text("host"), port: cursor.port("port")?, ..cursor.record()? })
    })?;
    endpoints.sort_by(|a, b| a.name.cmp(&b.name));
    endpoints.shrink_to_fit();
    Ok(Daemon {
        name,
        host: cursor.required("addr")?,
        group,
        endpoints,
        environment: cursor.at("environment").map_except(&[]),
        drained: cursor.boolean("drained")?.unwrap_or(false),
        options: read_options(&cursor.at("cli_opt")),
        ..cursor.record()?
    })
}

/// Reads the ldmsd options. The Python maestro nests the parameters of an option one level deeper if there are several.
fn read_options(cursor: &Cursor<'_>) -> BTreeMap<String, String> {
    let mut options = cursor.map_except(&[]);
    for (option, cursor) in cursor.children().filter(|(_, cursor)| cursor.leaf().is_none()) {
        let parameters = cursor.map_except(&[]);
        let words: Vec<String> = parameters.iter().map(|(key, value)| format!("{key}={value}")).collect();
        options.insert(option.to_owned(), words.join(" "));
    }
    options
}

/// Reads the aggregator groups without their plugins and stores.
fn read_groups(root: &Cursor<'_>) -> Result<BTreeMap<Name, AggregatorGroup>, LayoutError> {
    root.at("aggregators").each(|cursor, name| {
        let mut aggregators: Vec<Name> = cursor.named().map(|(aggregator, _)| aggregator).collect();
        aggregators.sort();
        if aggregators.is_empty() {
            return Err(cursor.invalid("an aggregator group requires at least one daemon"));
        }
        // Every aggregator of a group has the same subscriptions.
        let subscriptions = match cursor.children().next() {
            Some((_, first)) => read_subscriptions(&first.at("subscribe"))?,
            None => Vec::new(),
        };
        let mut updaters: Vec<Updater> = root.at("updaters").at(&name).each(read_updater)?;
        updaters.sort_by(|a, b| a.name.cmp(&b.name));
        let listeners = root.at("prdcr_listeners").at(&name);
        let mut listeners: BTreeMap<Name, ProducerListener> =
            listeners.each(|cursor, listener| Ok((listener.clone(), read_listener(cursor, listener)?)))?;
        let producers = root.at("producers").at(&name);
        let (producers, advertised) = read_producers(&producers, &mut updaters)?;
        if let Some(listener) = listeners.values_mut().next() {
            listener.endpoints.extend(advertised);
        }
        let group = AggregatorGroup {
            aggregators,
            producers: producers.into(),
            updaters,
            listeners,
            subscriptions,
            stores: BTreeMap::new(),
            plugins: Vec::new(),
        };
        Ok((name, group))
    })
}

fn read_subscriptions(list: &Cursor<'_>) -> Result<Vec<Subscription>, LayoutError> {
    list.each(|cursor, _| {
        let subscription: Subscription = cursor.record()?;
        let is_to_something = subscription.sources().next().is_some();
        if is_to_something {
            Ok(subscription)
        } else {
            Err(cursor.invalid("the subscription names neither a stream nor a message tag"))
        }
    })
}

/// Reads the producers of a group, and the endpoints that are expected to advertise themselves, which the Python
/// maestro stores among the producers. Each producer has copies of its updaters. The copies also restore an offset of
/// zero that the Python maestro omitted from `updaters`.
fn read_producers(
    section: &Cursor<'_>,
    updaters: &mut [Updater],
) -> Result<(BTreeMap<Name, Producer>, Vec<Name>), LayoutError> {
    let mut producers = BTreeMap::new();
    let mut advertised = Vec::new();
    for (name, cursor) in section.named() {
        if cursor.text("type").is_some_and(|kind| kind.eq_ignore_ascii_case("advertised")) {
            advertised.push(cursor.text("endpoint").map_or(name, Name::from));
            continue;
        }
        let theirs = cursor.at("updaters").each(|copy, _| {
            let copied = read_updater(copy, Name::from(""))?;
            // A copy has a name only if it matches several updaters.
            let named = copy.text("name").map(Name::from);
            let updater = named.or_else(|| Some(updater_matching_copy(updaters, &copied)?.name.clone()));
            let updater =
                updater.ok_or_else(|| copy.invalid("this updater does not match any updater of the group"))?;
            if let Some(updater) = updaters.iter_mut().find(|candidate| candidate.name == updater) {
                // The copy preserves the original notation of the times.
                (updater.interval, updater.offset) = (copied.interval, copied.offset);
            }
            Ok(updater)
        })?;
        let producer = Producer {
            name: name.clone(),
            daemon: cursor.required("daemon")?.into(),
            daemon_group: read_daemon_group(&cursor)?,
            endpoint: cursor.text("endpoint").map_or_else(|| name.clone(), Name::from),
            updaters: theirs,
            ..cursor.record()?
        };
        producers.insert(name, producer);
    }
    Ok((producers.dense(), advertised))
}

/// Reads the hostlist of a producer's daemons. With the parser of LDMS 4.5.4, the Python programs store it expanded.
fn read_daemon_group(producer: &Cursor<'_>) -> Result<Name, LayoutError> {
    let listed: Vec<&str> = producer.at("dmn_grp").children().filter_map(|(_, daemon)| daemon.leaf()).collect();
    Ok(if listed.is_empty() { producer.required("dmn_grp")?.into() } else { hostlist::fold(&listed).into() })
}

/// Reads an updater, or the copy of one that is stored under a producer's etcd keys.
fn read_updater(cursor: &Cursor<'_>, name: Name) -> Result<Updater, LayoutError> {
    Ok(Updater { name, ..cursor.record()? })
}

/// Reads a list of strings, or a single string. An item may be a branch with its value in the child `segment`.
fn read_strings(list: &Cursor<'_>, segment: &str) -> Vec<String> {
    if let Some(text) = list.leaf() {
        return vec![text.to_owned()];
    }
    let items = list.children().map(|(_, item)| item.leaf().map(str::to_owned).or_else(|| item.text(segment)));
    items.flatten().collect()
}

fn read_listener(cursor: &Cursor<'_>, name: Name) -> Result<ProducerListener, LayoutError> {
    Ok(ProducerListener { name, endpoints: cursor.names("names", 0)?, ..cursor.record()? })
}

fn read_samplers(
    section: &Cursor<'_>,
    daemons: &BTreeMap<Name, Daemon>,
    plugins: &mut PluginTable,
) -> Result<BTreeMap<Name, SamplerGroup>, LayoutError> {
    let owners = daemon_names_by_endpoint(daemons);
    // Sort by name in natural order, which determines the keys that inline plugins get.
    let named = section.named().map(|(key, cursor)| (cursor.hostlist("group").map_or(key, Name::from), cursor));
    let mut groups = BTreeMap::new();
    for (name, cursor) in BTreeMap::from_iter(named) {
        let mut members = match cursor.names("daemons", 0)? {
            members if members.is_empty() => cursor.members(&name)?,
            members => members,
        };
        members.sort();
        members.dedup();
        if members.is_empty() {
            return Err(cursor.invalid("a sampler group requires `daemons`"));
        }
        let advertise = cursor.at("advertise");
        let entries: Vec<Cursor<'_>> = if advertise.hostlist("names").is_some() {
            vec![advertise]
        } else {
            advertise.children().map(|(_, entry)| entry).collect()
        };
        let mut advertisers = Vec::new();
        for entry in entries {
            let names = entry.hostlist("names").map_or_else(|| entry.required("names"), Ok)?;
            let advertising = match entry.names("daemons", 0)? {
                advertising if advertising.is_empty() => advertising_daemons(&names, &members, &owners, daemons),
                advertising => advertising,
            };
            advertisers.push(read_advertiser(&entry, names, advertising)?);
        }
        let plugins = read_plugin_uses(&cursor.at("plugins"), &members, plugins)?;
        groups.insert(name, SamplerGroup { daemons: members, plugins, advertisers });
    }
    Ok(groups)
}

fn read_advertising_aggregators(
    section: &Cursor<'_>,
    groups: &BTreeMap<Name, AggregatorGroup>,
    samplers: &mut BTreeMap<Name, SamplerGroup>,
) -> Result<(), LayoutError> {
    for (name, cursor) in section.named() {
        let Some(group) = groups.get(&name) else { continue };
        if samplers.contains_key(&name) {
            continue;
        }
        let mut advertising: Vec<Name> =
            read_strings(&cursor.at("ad_list"), "name").into_iter().map(Name::from).collect();
        advertising.sort();
        let advertiser = read_advertiser(&cursor, cursor.required("names")?, advertising)?;
        let daemons = group.aggregators.clone();
        samplers.insert(name, SamplerGroup { daemons, plugins: Vec::new(), advertisers: vec![advertiser] });
    }
    Ok(())
}

fn read_advertiser(cursor: &Cursor<'_>, names: String, daemons: Vec<Name>) -> Result<Advertiser, LayoutError> {
    let target = |cursor: &Cursor<'_>, host| Ok::<_, LayoutError>(AdvertiserTarget { host, ..cursor.record()? });
    let mut targets = Vec::new();
    for host in cursor.names("hosts", size_of::<AdvertiserTarget>())? {
        targets.push(target(cursor, host.to_string())?);
    }
    for (_, to) in cursor.at("to").children() {
        targets.push(target(&to, to.required("host")?)?);
    }
    Ok(Advertiser { names, daemons, targets, ..cursor.record()? })
}

/// Reads a list of plugins. Each item is a key of the section `plugins` or an inline definition.
fn read_plugin_uses(list: &Cursor<'_>, daemons: &[Name], plugins: &mut PluginTable) -> Result<Vec<Name>, LayoutError> {
    list.children().map(|(_, cursor)| read_plugin_use(&cursor, daemons, plugins)).collect()
}

fn read_plugin_use(cursor: &Cursor<'_>, daemons: &[Name], plugins: &mut PluginTable) -> Result<Name, LayoutError> {
    match cursor.leaf().map(Name::from) {
        Some(key) if plugins.use_named(&key, daemons) => Ok(key),
        Some(key) => Err(cursor.invalid(format!("plugin `{key}` is not defined"))),
        None => {
            let name = Name::from(cursor.required("name")?);
            Ok(plugins.add_inline(read_plugin(cursor, &name, "name")?, daemons))
        }
    }
}

/// Reads a plugin. Its instance name is in the child `instance_segment`, and defaults to `key`.
fn read_plugin(cursor: &Cursor<'_>, key: &Name, instance_segment: &str) -> Result<Plugin, LayoutError> {
    let instance = cursor.text(instance_segment).map_or_else(|| key.clone(), Name::from);
    let plugin = cursor.text("plugin").or(cursor.text("name")).unwrap_or_else(|| instance.to_string());
    Ok(Plugin { instance, plugin, ..cursor.record()? })
}

fn read_stores(
    section: &Cursor<'_>,
    groups: &mut BTreeMap<Name, AggregatorGroup>,
    plugins: &mut PluginTable,
) -> Result<(), LayoutError> {
    for (name, group) in groups {
        group.stores.clear();
        let stores: BTreeMap<Name, Cursor<'_>> = section.at(name).named().collect();
        for (store, cursor) in stores {
            let plugin = read_plugin_use(&cursor.at("plugin"), &group.aggregators, plugins)?;
            let policy = StoragePolicy { name: store.clone(), plugin, ..cursor.record()? };
            group.stores.insert(store, policy);
        }
    }
    Ok(())
}
