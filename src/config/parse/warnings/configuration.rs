//! Warns about problems in the topology, such as daemons that no aggregator collects or that maestro cannot configure.

use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools;

use crate::config::model::{Cluster, Endpoint, ProducerKind, Relations};
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::places::ClusterPart;
use crate::util::address::is_loopback;
use crate::util::words::pluralize;
use crate::util::{Name, hostlist};

pub(super) fn check(cluster: &Cluster, relations: &Relations, report: &Report) {
    warn_about_uncollected(cluster, relations, report);
    warn_about_duplicate_producers(cluster, relations, report);
    warn_about_localhost(cluster, report);
    warn_about_narrow_advertisers(cluster, relations, report);
    if !report.is_for_files {
        warn_about_unconfigured(cluster, relations, report);
    }
    warn_about_idle_aggregators(cluster, relations, report);
    warn_about_missing_bridges(cluster, relations, report);
}

/// Warns of a group in which more than one aggregator has no producer. A single idle aggregator is a useful spare.
fn warn_about_idle_aggregators(cluster: &Cluster, relations: &Relations, report: &Report) {
    for (name, group) in &cluster.groups {
        let has_advertisers = !group.listeners.is_empty() || relations.daemons_advertising_to(name).next().is_some();
        let producers = group.collected_producers().count();
        let aggregators = group.aggregators.iter().filter(|aggregator| !cluster.is_drained(aggregator)).count();
        if has_advertisers || producers == 0 || aggregators <= producers + 1 {
            continue;
        }
        let message = format!(
            "group `{name}` has {aggregators} aggregators for {}, so {} of them will be idle",
            pluralize(producers, "producer"),
            aggregators - producers
        );
        let help = if relations.groups_below(name).next().is_some() {
            "each upstream aggregator is collected by only one aggregator of this group. To spread the load, add \
             upstream aggregators, or split this group and give each part its own `sets`"
        } else {
            "remove aggregators, or run maestro with `--rebalance sets`, which can split a sampler among several"
        };
        report.warn_at(&ClusterPart::Peers(name.clone()), message, help);
    }
}

/// Warns of passive producers whose daemons have no bridge over which they could connect.
fn warn_about_missing_bridges(cluster: &Cluster, relations: &Relations, report: &Report) {
    for (name, group) in &cluster.groups {
        let has_bridge = |daemon: &Name| {
            let own = relations.group_of(daemon).and_then(|own| cluster.groups.get(own));
            let mut bridges = own.into_iter().flat_map(|own| own.bridges());
            bridges.any(|bridge| group.aggregators.contains(&bridge.daemon))
        };
        let passive = group.producers.values().filter(|producer| producer.kind == ProducerKind::Passive);
        let daemons = passive.map(|producer| &producer.daemon);
        let lacking: Vec<&Name> = daemons.filter(|daemon| cluster.is_managed(daemon) && !has_bridge(daemon)).collect();
        if !lacking.is_empty() {
            let daemons = hostlist::fold(&lacking);
            report.warn_at(
                &ClusterPart::Peers(name.clone()),
                format!(
                    "with `type: passive`, `{name}` waits for connections from `{daemons}`, but no bridge makes them"
                ),
                format!(
                    "remove `type: passive`, or add an aggregators entry for `{daemons}` with \
                     `peers: [ {{ daemons: \"{name}\", type: bridge }} ]`. Both types require LDMS 4.5"
                ),
            );
        }
    }
}

fn warn_about_uncollected(cluster: &Cluster, relations: &Relations, report: &Report) {
    // A file without aggregators describes samplers whose aggregators are configured elsewhere.
    if cluster.groups.is_empty() {
        return;
    }
    let advertisers = cluster.samplers.values().flat_map(|group| &group.advertisers);
    let advertising: BTreeSet<&Name> = advertisers.flat_map(|advertiser| &advertiser.daemons).collect();
    for (name, group) in cluster.samplers.iter().filter(|(_, group)| !group.plugins.is_empty()) {
        let is_collected =
            |daemon: &&Name| relations.groups_above(daemon).next().is_some() || relations.group_of(daemon).is_some();
        let missing: Vec<&Name> = group.daemons.iter().filter(|daemon| !is_collected(daemon)).collect();
        if !missing.is_empty() {
            let message = format!("no aggregator collects from `{}`", hostlist::fold(&missing));
            report.warn_at(
                &ClusterPart::Samplers(name.clone()),
                message,
                "add the missing daemons or their endpoints to the `peers` of an aggregators entry",
            );
        }
        let is_only_expected = |daemon: &&Name| {
            is_collected(daemon)
                && relations.group_of(daemon).is_none()
                && relations.collected_by(daemon).is_empty()
                && !advertising.contains(daemon)
        };
        let silent: Vec<&Name> = group.daemons.iter().filter(is_only_expected).collect();
        if !silent.is_empty() {
            report.warn_at(
                &ClusterPart::Samplers(name.clone()),
                format!(
                    "no aggregator collects from `{}`, because `prdcr_listen.names` expects an advertisement",
                    hostlist::fold(&silent)
                ),
                "give these daemons `advertise`, or remove their endpoints from `prdcr_listen.names` and list them \
                 under `peers`",
            );
        }
    }
    for (name, group) in &cluster.groups {
        let fetches = !group.updaters.is_empty() || !group.subscriptions.is_empty();
        // A bridge only provides the connection over which the other daemon collects.
        if !fetches && group.producers.values().any(|producer| producer.kind != ProducerKind::Bridge) {
            let message =
                format!("group `{name}` has no updater, so it connects to its producers but collects nothing");
            report.warn_at(
                &ClusterPart::Peers(name.clone()),
                message,
                "add `updaters: [ { interval: 1s } ]` to the peers entry",
            );
        }
    }
}

/// Warns about samplers and aggregators without a `maestro_comm` endpoint. A daemon that is only collected from is
/// exempt, because it may be managed elsewhere.
fn warn_about_unconfigured(cluster: &Cluster, relations: &Relations, report: &Report) {
    let has_work = |name: &Name| relations.group_of(name).is_some() || !relations.sampler_groups_of(name).is_empty();
    if cluster.daemons.values().all(|daemon| daemon.control_endpoint().is_none()) {
        // This is typical of a file for ldmsd's own YAML parser, which does not use `maestro_comm`.
        if let Some(first) = cluster.daemons.values().find(|daemon| has_work(&daemon.name)) {
            let help = "add `maestro_comm: true` to an endpoint of each daemon that maestro should configure";
            report.warn_at(
                &ClusterPart::Endpoints(first.group.clone()),
                "no endpoint has `maestro_comm: true`, so maestro will not configure any daemon",
                help,
            );
        }
        return;
    }
    let mut unconfigured: BTreeMap<&Name, Vec<&Name>> = BTreeMap::new();
    for daemon in
        cluster.daemons.values().filter(|daemon| daemon.control_endpoint().is_none() && has_work(&daemon.name))
    {
        unconfigured.entry(&daemon.group).or_default().push(&daemon.name);
    }
    for (entry, daemons) in unconfigured {
        let these = if daemons.len() == 1 { "this daemon" } else { "these daemons" };
        let message = format!(
            "no endpoint of `{}` has `maestro_comm: true`, so maestro will not configure {these}",
            hostlist::fold(&daemons)
        );
        report.warn_at(
            &ClusterPart::Endpoints(entry.clone()),
            message,
            "add `maestro_comm: true` to a `sock` endpoint, or start ldmsd with a generated file or with `-y`",
        );
    }
}

/// Warns about a producer at a loopback address, which an aggregator on another host resolves to its own host.
fn warn_about_localhost(cluster: &Cluster, report: &Report) {
    let is_local = |host: &str| is_loopback(&[host, ":1"].concat());
    if !cluster.daemons.values().any(|daemon| is_local(&daemon.host)) {
        return;
    }
    for (name, group) in &cluster.groups {
        let elsewhere = group.aggregators.iter().filter_map(|aggregator| cluster.daemons.get(aggregator));
        let Some(aggregator) = elsewhere.into_iter().find(|aggregator| !is_local(&aggregator.host)) else { continue };
        let at_localhost = group.producers.values().filter_map(|producer| cluster.daemons.get(&producer.daemon));
        let names: Vec<&Name> =
            at_localhost.filter(|daemon| is_local(&daemon.host)).map(|daemon| &daemon.name).collect();
        if !names.is_empty() {
            let message = format!(
                "aggregator `{}` will look for `{}` on its own host, {}, because `hosts` gives a loopback address",
                aggregator.name,
                hostlist::fold(&names),
                aggregator.host
            );
            report.warn_at(
                &ClusterPart::Peers(name.clone()),
                message,
                "write the real host name of each producer in `hosts`",
            );
        }
    }
}

/// Warns about a daemon that a group collects through two producers. An aggregator collects each metric set only once.
fn warn_about_duplicate_producers(cluster: &Cluster, relations: &Relations, report: &Report) {
    for (name, group) in &cluster.groups {
        let mut by_daemon: BTreeMap<&Name, Vec<&Name>> = BTreeMap::new();
        let fetched = group.producers.values().filter(|producer| !producer.updaters.is_empty());
        for producer in fetched.filter(|producer| relations.collected_by(&producer.daemon).len() > 1) {
            by_daemon.entry(&producer.daemon).or_default().push(&producer.name);
        }
        by_daemon.retain(|_, producers| producers.len() > 1);
        let Some(producers) = by_daemon.values().next() else { continue };
        let message = format!(
            "group `{name}` collects `{}` through more than one endpoint, such as {}",
            hostlist::fold(by_daemon.keys()),
            producers.iter().map(|producer| format!("`{producer}`")).join(" and ")
        );
        let help = "list only one endpoint of each daemon; an aggregator cannot collect the same metric set twice";
        report.warn_at(&ClusterPart::Peers(name.clone()), message, help);
    }
}

/// Warns about daemons that advertise themselves to only some aggregators of a group. The other aggregators can neither
/// share the load nor take over.
fn warn_about_narrow_advertisers(cluster: &Cluster, relations: &Relations, report: &Report) {
    for (samplers, sampler_group) in &cluster.samplers {
        let mut targets: BTreeMap<&Name, BTreeSet<(&str, u16)>> = BTreeMap::new();
        for advertiser in &sampler_group.advertisers {
            let addresses = advertiser.targets.iter().map(|target| (target.host.as_str(), target.port));
            advertiser.daemons.iter().for_each(|name| targets.entry(name).or_default().extend(addresses.clone()));
        }
        let kinds: BTreeSet<&BTreeSet<(&str, u16)>> = targets.values().collect();
        let groups_at = |addresses: &BTreeSet<(&str, u16)>| -> BTreeSet<&Name> {
            addresses
                .iter()
                .filter_map(|(host, port)| relations.group_of(relations.aggregator_at(host, *port)?))
                .collect()
        };
        for (addresses, group) in
            kinds.iter().flat_map(|kind| groups_at(kind).into_iter().map(move |name| (kind, &cluster.groups[name])))
        {
            let endpoint = |name: &Name| {
                let daemon = cluster.daemons.get(name)?;
                let is_target = |endpoint: &&Endpoint| addresses.contains(&(daemon.host_of(endpoint), endpoint.port));
                daemon.endpoints.iter().find(is_target)
            };
            let (reached, others): (Vec<&Name>, Vec<&Name>) =
                group.aggregators.iter().partition(|name| endpoint(name).is_some());
            if group.listeners.is_empty() || reached.is_empty() || others.is_empty() {
                continue;
            }
            let message = format!(
                "advertisements from `{samplers}` reach only `{}`, so `{}` cannot share the load or take over",
                hostlist::fold(&reached),
                hostlist::fold(&others)
            );
            let all = group.aggregators.iter().filter_map(|name| cluster.daemons.get(name)?.control_endpoint());
            let help =
                format!("write `advertise: {{ to: \"{}\" }}`", hostlist::fold(all.map(|endpoint| &endpoint.name)));
            report.warn_at(&ClusterPart::Samplers(samplers.clone()), message, help);
        }
    }
}
