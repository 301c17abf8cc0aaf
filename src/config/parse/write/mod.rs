//! Writes a cluster as YAML in the current dialect, as a person would: hostlists are folded, and repeated hostlists
//! become aliases.
//!
//! The output parses to the same cluster, with the same keys in etcd. That imposes two constraints. Updaters are named
//! by their number in the file, so the aggregators entries follow the order of these numbers. A plugin with a key such
//! as `name@2` is written inline, because only an inline definition produces such a key.

mod aggregators;
mod daemons;
mod plugins;
mod samplers;
mod stores;

use crate::config::model::Cluster;
use crate::config::yaml::text;
use text::Map;

/// Returns the cluster as YAML. Secrets are not redacted.
pub fn write(cluster: &Cluster) -> String {
    let entries = aggregators::entries(&cluster.groups);
    let endpoints = samplers::Endpoints::of(cluster);
    let mut document = Map::default();
    document.put("daemons", daemons::section(cluster, &entries));
    document.put_list("aggregators", aggregators::section(cluster, &entries, &endpoints));
    document.put_list("samplers", samplers::section(cluster, &endpoints));
    document.put_map("plugins", plugins::section(&cluster.plugins));
    document.put_map("stores", stores::section(cluster));
    text::print(document)
}
