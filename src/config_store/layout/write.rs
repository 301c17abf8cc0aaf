//! Converts a [`Cluster`] to keys and values in the layout of the Python maestro.

use super::{
    advertising_daemons, can_omit_zero_offset, daemon_names_by_endpoint, expand_group_name, infer_daemon_groups,
    is_all_in_advertisers, updater_matching_copy,
};
use crate::config::model::{
    Advertiser, AdvertiserTarget, AggregatorGroup, Cluster, Daemon, Plugin, Producer, ProducerListener, SamplerGroup,
    StoragePolicy, Updater,
};
use crate::config::yaml::record::{Form, Record};
use crate::config_store::tree::{MAX_HOSTLIST_BYTES, Tree, WriteCursor};
use crate::util::{Name, boolean, hostlist};

/// The section `advertisers` repeats the hostlist of a group in a key for each daemon. A group for which that would take
/// more is only in `samplers`.
const MAX_ADVERTISERS_BYTES: usize = 64 << 20;

/// Converts a cluster to keys and values. Equal clusters give equal trees.
pub fn write(cluster: &Cluster) -> Tree {
    WriteCursor::build(|root| write_cluster(cluster, root))
}

fn write_cluster(cluster: &Cluster, root: &mut WriteCursor<'_>) {
    let group_of = infer_daemon_groups(&cluster.groups, &cluster.samplers);
    for daemon in cluster.daemons.values() {
        write_daemon(daemon, &group_of(&daemon.name), &mut root.at("daemons").at(&daemon.name));
    }
    for (name, group) in &cluster.groups {
        write_aggregators(group, &mut root.at("aggregators").at(name));
        for producer in group.producers.values() {
            write_producer(producer, name, group, &mut root.at("producers").at(name).at(&producer.name));
        }
        for updater in &group.updaters {
            write_updater(updater, name, group, &mut root.at("updaters").at(name).at(&updater.name));
        }
        for store in group.stores.values() {
            write_store(store, name, &mut root.at("stores").at(name).at(&store.name));
        }
        for listener in group.listeners.values() {
            write_listener(listener, &mut root.at("prdcr_listeners").at(name).at(&listener.name));
        }
    }
    write_samplers(cluster, root);
    for (key, plugin) in &cluster.plugins {
        write_plugin(plugin, key, &mut root.at("plugins").at(key));
    }
}

/// Writes a daemon. `inferred_group` is the group that a reader infers if there is no `group` key.
fn write_daemon(daemon: &Daemon, inferred_group: &Name, cursor: &mut WriteCursor<'_>) {
    cursor.put("addr", &daemon.host);
    if daemon.group != *inferred_group {
        cursor.put("group", &daemon.group);
    }
    cursor.put_record(daemon, Form::Etcd);
    cursor.put_some("drained", &daemon.drained.then(|| boolean::text(true)));
    cursor.at("environment").put_all(&daemon.environment);
    cursor.at("cli_opt").put_all(&daemon.options);
    let mut section = cursor.at("endpoints");
    for endpoint in &daemon.endpoints {
        let mut cursor = section.at(&endpoint.name);
        cursor.put("name", &endpoint.name);
        cursor.put("port", endpoint.port);
        cursor.put_some("host", &endpoint.host);
        cursor.put_record(endpoint, Form::Etcd);
    }
}

fn write_aggregators(group: &AggregatorGroup, cursor: &mut WriteCursor<'_>) {
    for aggregator in &group.aggregators {
        let mut cursor = cursor.at(aggregator);
        cursor.put("name", aggregator);
        cursor.put_list("plugins", &group.plugins);
        cursor.put_each("subscribe", &group.subscriptions, |mut cursor, subscription| {
            cursor.put_record(subscription, Form::Etcd);
        });
    }
}

fn write_producer(producer: &Producer, group_name: &Name, group: &AggregatorGroup, cursor: &mut WriteCursor<'_>) {
    let Producer { name, daemon, daemon_group, endpoint, updaters, .. } = producer;
    cursor.put("name", name);
    cursor.put("daemon", daemon);
    cursor.put("dmn_grp", daemon_group);
    cursor.put("endpoint", endpoint);
    cursor.put("group", group_name);
    cursor.put_record(producer, Form::EtcdInMicroseconds);
    let updaters = updaters.iter().filter_map(|name| group.updaters.iter().find(|u| u.name == *name));
    // A copy keeps the times in their YAML notation.
    cursor.put_each("updaters", updaters, |mut cursor, updater| {
        cursor.put_record(updater, Form::Etcd);
        if updater_matching_copy(&group.updaters, updater).is_none_or(|found| found.name != updater.name) {
            cursor.put("name", &updater.name);
        }
    });
}

fn write_updater(updater: &Updater, group_name: &Name, group: &AggregatorGroup, cursor: &mut WriteCursor<'_>) {
    cursor.put("name", &updater.name);
    cursor.put("group", group_name);
    let offset = if can_omit_zero_offset(updater, group) { None } else { updater.offset.clone() };
    cursor.put_record(&Updater { offset, ..updater.clone() }, Form::EtcdInMicroseconds);
}

fn write_store(store: &StoragePolicy, group: &Name, cursor: &mut WriteCursor<'_>) {
    cursor.put("name", &store.name);
    cursor.put("daemons", group);
    cursor.put("plugin", &store.plugin);
    cursor.put_record(store, Form::Etcd);
}

fn write_listener(listener: &ProducerListener, cursor: &mut WriteCursor<'_>) {
    cursor.put_record(listener, Form::EtcdInMicroseconds);
    if !listener.endpoints.is_empty() {
        cursor.put_hostlist("names", &hostlist::fold(&listener.endpoints));
    }
    // A listener without any attributes still needs a key.
    if listener.endpoints.is_empty() && listener.entries(Form::Etcd).is_empty() {
        cursor.put("name", &listener.name);
    }
}

fn write_samplers(cluster: &Cluster, root: &mut WriteCursor<'_>) {
    let owners = daemon_names_by_endpoint(&cluster.daemons);
    for (position, (name, group)) in cluster.samplers.iter().enumerate() {
        let SamplerGroup { daemons, plugins, advertisers } = group;
        let is_key = name.len() <= MAX_HOSTLIST_BYTES;
        if let [advertiser] = advertisers.as_slice()
            && is_key
            && name.len() * advertiser.daemons.len() <= MAX_ADVERTISERS_BYTES
        {
            // The Python maestro reads this section, and supports only one advertiser per group.
            let mut section = root.at("advertisers");
            let mut cursor = section.at(name);
            write_advertiser(advertiser, &mut cursor);
            cursor.put_list("ad_list", &advertiser.daemons);
            if is_all_in_advertisers(group, cluster.groups.get(name)) {
                continue;
            }
        }
        let mut section = root.at("samplers");
        let mut cursor = section.at(&if is_key { name.to_string() } else { format!("entry {position}") });
        if !is_key {
            cursor.put_hostlist("group", name);
        }
        let members = if expand_group_name(name) == *daemons { name.to_string() } else { hostlist::fold(daemons) };
        cursor.put_hostlist("daemons", &members);
        cursor.put_list("plugins", plugins);
        let write = |mut cursor: WriteCursor<'_>, advertiser: &Advertiser| {
            write_advertiser(advertiser, &mut cursor);
            if advertising_daemons(&advertiser.names, daemons, &owners, &cluster.daemons) != advertiser.daemons {
                cursor.put_hostlist("daemons", &hostlist::fold(&advertiser.daemons));
            }
        };
        match advertisers.as_slice() {
            [advertiser] => write(cursor.at("advertise"), advertiser),
            advertisers => cursor.put_each("advertise", advertisers, write),
        }
    }
}

fn write_advertiser(advertiser: &Advertiser, cursor: &mut WriteCursor<'_>) {
    cursor.put_hostlist("names", &advertiser.names);
    cursor.put_record(advertiser, Form::Etcd);
    let Some(first) = advertiser.targets.first() else { return };
    if advertiser.targets.iter().all(|target| AdvertiserTarget { host: first.host.clone(), ..target.clone() } == *first)
    {
        let hosts: Vec<&str> = advertiser.targets.iter().map(|target| target.host.as_str()).collect();
        cursor.put("hosts", hostlist::fold(&hosts));
        cursor.put_record(first, Form::Etcd);
    } else {
        cursor.put_each("to", &advertiser.targets, |mut cursor, target| {
            cursor.put("host", &target.host);
            cursor.put_record(target, Form::Etcd);
        });
    }
}

fn write_plugin(plugin: &Plugin, key: &Name, cursor: &mut WriteCursor<'_>) {
    cursor.put("name", &plugin.plugin);
    cursor.put_some("instance", &Some(&plugin.instance).filter(|instance| *instance != key));
    cursor.put_record(plugin, Form::Etcd);
}
