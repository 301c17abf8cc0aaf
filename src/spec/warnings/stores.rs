//! Stores that get nothing, data that two levels store, and files that two aggregators write.

use std::collections::BTreeSet;

use super::data::Data;
use crate::cluster::{AggregatorGroup, Cluster, Daemon, Plugin, Relations, StoragePolicy};
use crate::notation::address::is_loopback;
use crate::notation::regex::matches_any;
use crate::notation::{Name, hostlist};
use crate::spec::diagnostic::Report;
use crate::spec::places::Part;

/// The store plugins of LDMS 4.5.3 that fail to open without a container.
const NEED_CONTAINER: [&str; 10] = [
    "store_amqp",
    "store_csv",
    "store_flatfile",
    "store_function_csv",
    "store_influx",
    "store_papi",
    "store_rabbitkw",
    "store_rabbitv3",
    "store_slurm",
    "store_sos",
];

pub(super) fn check(cluster: &Cluster, relations: &Relations, data: &Data, report: &Report) {
    for (name, group) in &cluster.groups {
        let below = relations.all_below(name);
        for policy in group.stores.values() {
            let Some(place) = report.place_of(&Part::Selection(name.clone(), policy.name.clone())) else { continue };
            if let Some(help) = from_nobody(cluster, relations, name, policy) {
                report.warning(
                    place,
                    "no producer of the group matches `producers`, so this store will receive no data",
                    help,
                );
            }
            if policy.container.is_none()
                && let Some(Plugin { plugin, .. }) = cluster.plugins.get(&policy.plugin)
                && NEED_CONTAINER.contains(&plugin.as_str())
            {
                let message = format!("store `{}` has no `container`, so `{plugin}` will store nothing", policy.name);
                report.warning(place, message, "add `container: NAME` to the store");
            }
            if let Some(path) = common_path(cluster, group, policy) {
                let message = format!(
                    "the aggregators of group `{name}` write to the same file under `{path}`, which corrupts the data"
                );
                let help = format!(
                    "give each aggregator its own directory. Write `path: {path}/${{STORE}}`, and add \
                     `environment: {{ STORE: \"store-[1-{}]\" }}` to the aggregators' daemon entry",
                    group.aggregators.len()
                );
                report.warning(place, message, help);
            }
            let Some(schema) = policy.schema.as_deref().filter(|schema| !schema.contains("${")) else { continue };
            let is_csv = cluster.plugins.get(&policy.plugin).is_some_and(|plugin| plugin.plugin == "store_csv");
            let lacks_decomposition = is_csv && policy.decomposition.is_none();
            if lacks_decomposition && data.with_lists.contains(schema) {
                let message = format!(
                    "metric sets of schema `{schema}` contain lists, and an empty list crashes the storing aggregator"
                );
                report.warning(place, message, "add a `decomposition` of type `as_is` to the store");
            } else if lacks_decomposition && data.differs(schema) {
                let message = format!(
                    "metric sets of schema `{schema}` have different metrics, so only those that match \
                     the first metric set are stored"
                );
                report.warning(
                    place,
                    message,
                    "add a `decomposition`, or give each plugin configuration its own `schema`",
                );
            }
            if data.is_complete && !data.schemas.is_empty() && !data.schemas.contains(schema) {
                let message =
                    format!("no sampler plugin produces schema `{schema}`, so this store will receive no data");
                report.warning(place, message, data.schema_like(schema));
                continue;
            }
            let stores_it = |other: &&StoragePolicy| other.schema.as_deref() == Some(schema);
            let lower = below
                .iter()
                .find_map(|name| Some((*name, cluster.groups.get(*name)?.stores.values().find(stores_it)?)));
            if let Some((group, other)) = lower {
                let message = format!(
                    "schema `{schema}` is stored twice, by this store and by store `{}` of upstream group `{group}`",
                    other.name
                );
                report.warning(
                    place,
                    message,
                    "remove one of the two stores; the downstream group receives the data of its upstream groups",
                );
            }
        }
    }
}

/// Where file systems are usually shared by many hosts.
const SHARED: [&str; 8] = ["/beegfs", "/gpfs", "/home", "/lustre", "/net", "/nfs", "/scratch", "/shared"];

/// The path below which several aggregators of a group write the same CSV file, since they share a host or a file system.
fn common_path<'c>(cluster: &'c Cluster, group: &AggregatorGroup, policy: &StoragePolicy) -> Option<&'c str> {
    let plugin = cluster.plugins.get(&policy.plugin).filter(|plugin| plugin.plugin == "store_csv")?;
    let path = plugin.config.iter().flat_map(|config| config.values_of("path")).next()?;
    let is_for_each = path.contains("${") || policy.container.as_ref().is_some_and(|name| name.contains("${"));
    let daemons = group.aggregators.iter().filter_map(|name| cluster.daemons.get(name));
    let machine =
        |daemon: &'c Daemon| if is_loopback(&format!("{}:1", daemon.host)) { "localhost" } else { &daemon.host };
    let machines: BTreeSet<&str> = daemons.map(machine).collect();
    let is_shared = SHARED.iter().any(|directory| path.starts_with(directory));
    let meet = machines.len() < group.aggregators.len() || (is_shared && group.aggregators.len() > 1);
    (meet && !is_for_each).then_some(path)
}

/// Says what to write where a policy is for producers that its group does not have; `None` where it may have them.
fn from_nobody(cluster: &Cluster, relations: &Relations, name: &Name, policy: &StoragePolicy) -> Option<String> {
    let group = cluster.groups.get(name)?;
    let may_come = !group.listeners.is_empty() || relations.advertising_to(name).next().is_some();
    let names = || group.producers.values().flat_map(|producer| [&producer.name, &producer.daemon]);
    if policy.producers.is_empty() || may_come || policy.producers.iter().any(|regex| matches_any(regex, names())) {
        return None;
    }
    let is_sampler = |text: &String| !relations.sampler_groups_of(&Name::from(text.as_str())).is_empty();
    Some(if policy.producers.iter().any(is_sampler) {
        "to store only some samplers, move the store to the upstream group that collects directly from them".to_owned()
    } else {
        format!(
            "match one of the group's producers (`{}`), or remove `producers`",
            hostlist::fold(group.producers.keys())
        )
    })
}
