//! Adapts the cluster of a timeline to real daemons.

use std::collections::{BTreeMap, BTreeSet};

use maestro::config::model::{Cluster, Endpoint, Plugin, PluginConfig, SamplerGroup, StoragePolicy};
use maestro::ldmsd::{LdmsVersion, Numbering};
use maestro::util::Name;

use crate::harness::bystanders::{SLOW_PLUGIN, is_broken};
use crate::harness::clusters::{Layout, read};
use crate::harness::timeline::Timeline;
use crate::harness::variants::Variant;
use crate::harness::world::Samplers;

pub(crate) const MANAGEMENT_PORT: u16 = 411;
/// The worlds expect this port in the name of an advertised producer.
pub(crate) const DATA_PORT: u16 = 1;
/// The folder with the CSV files, in the working directory of each storing daemon.
pub(crate) const CONTAINER: &str = "rows";
/// These plugins are optional, need files, or have lists, which `store_csv` spreads over several rows.
const REPLACED_PLUGINS: [&str; 3] = [SLOW_PLUGIN, "filesingle", "procnetdev2"];
/// With this many more sets, a sampler of the usual clusters exceeds the share of one aggregator.
const HEAVY_SETS: usize = 12;

/// Returns why a timeline cannot be played.
pub(crate) fn obstacle(timeline: &Timeline) -> Option<&'static str> {
    let cluster = as_deployed(&cluster_of(timeline), timeline.version.numbering());
    let loads_twice = |entry: &SamplerGroup| {
        BTreeSet::from_iter(entry.plugins.iter().map(|key| &cluster.plugins[key].plugin)).len() < entry.plugins.len()
    };
    if !timeline.costs.is_empty() {
        Some("has simulated costs")
    } else if timeline.samplers != Samplers::Managed {
        Some("has samplers with files of their own")
    } else if timeline.version == LdmsVersion::V44 && cluster.samplers.values().any(loads_twice) {
        Some("loads a plugin twice, which LDMS 4.4 cannot")
    } else {
        None
    }
}

/// Returns the cluster with the changes that the oracles must know of.
pub(crate) fn cluster_of(timeline: &Timeline) -> Cluster {
    let mut cluster = timeline.whole_cluster();
    // Their gap of 50 ms between the levels loses samples at rest on real daemons.
    if matches!(timeline.cluster, Layout::Generated(..) | Layout::Uneven) && timeline.stretch.is_none() {
        cluster.groups.values_mut().flat_map(|group| &mut group.updaters).for_each(|updater| updater.offset = None);
    }
    if timeline.variant == Variant::Sets {
        make_first_sampler_heavy(&mut cluster);
    }
    store_every_schema(&mut cluster);
    cluster
}

/// Returns the cluster as maestro gets it: with two networks, and with plugins that every LDMS has.
pub(crate) fn as_deployed(cluster: &Cluster, numbering: Numbering) -> Cluster {
    let mut cluster = cluster.clone();
    for daemon in cluster.daemons.values_mut() {
        let name = format!("{}-management", daemon.name).into();
        let management = daemon.control_endpoint().map(|own| Endpoint { name, port: MANAGEMENT_PORT, ..own.clone() });
        for endpoint in &mut daemon.endpoints {
            (endpoint.host, endpoint.port, endpoint.maestro_comm) = (Some(data_name(&daemon.host)), DATA_PORT, false);
        }
        daemon.endpoints.extend(management);
    }
    cluster.samplers.retain(|_, entry| !entry.daemons.is_empty());
    // The policies of a heavy sampler that has left would raise a warning.
    let plugins = cluster.samplers.values().flat_map(|entry| &entry.plugins);
    let schemas: BTreeSet<&str> = plugins.map(|key| schema_of(&cluster.plugins[key])).collect();
    cluster.groups.values_mut().for_each(|group| group.stores.retain(|schema, _| schemas.contains(schema.as_str())));
    for advertiser in cluster.samplers.values_mut().flat_map(|entry| &mut entry.advertisers) {
        for target in &mut advertiser.targets {
            (target.host, target.port) = (data_name(&target.host), DATA_PORT);
        }
    }
    // LDMS 4.5 can load meminfo several times. LDMS 4.4 needs a plugin that is not in use.
    let library = if numbering == Numbering::V44 { "vmstat" } else { "meminfo" };
    for plugin in cluster.plugins.values_mut().filter(|plugin| REPLACED_PLUGINS.contains(&plugin.plugin.as_str())) {
        *plugin = stand_in(library, schema_of(plugin), plugin);
    }
    cluster
}

/// Returns the name of a host on the data network.
pub(crate) fn data_name(host: &str) -> String {
    format!("{host}-data")
}

pub(crate) fn schema_of(plugin: &Plugin) -> &str {
    plugin.option("schema").unwrap_or(&plugin.plugin)
}

pub(crate) fn stand_in(library: &str, schema: &str, model: &Plugin) -> Plugin {
    let config = PluginConfig::Attributes(BTreeMap::from([("schema".to_owned(), vec![schema.to_owned()])]));
    Plugin { plugin: library.to_owned(), config: vec![config], ..model.clone() }
}

/// The worlds only let this sampler report larger sets.
fn make_first_sampler_heavy(cluster: &mut Cluster) {
    let entry = cluster.samplers.values().next().unwrap();
    let (sampler, model) = (entry.daemons[0].clone(), cluster.plugins[&entry.plugins[0]].clone());
    let plugins: Vec<Name> = (1..=HEAVY_SETS).map(|number| format!("ballast{number}").into()).collect();
    for name in &plugins {
        cluster.plugins.insert(name.clone(), Plugin { instance: name.clone(), ..stand_in("meminfo", name, &model) });
    }
    cluster.samplers.insert(sampler.clone(), SamplerGroup { daemons: vec![sampler], plugins, advertisers: Vec::new() });
}

/// The worlds can count fetches, but only its rows show which samples a real daemon got.
fn store_every_schema(cluster: &mut Cluster) {
    let template = read(&format!(
        "daemons: [ {{ names: 'a,s', hosts: 'a,s', endpoints: [ {{ ports: 1, maestro_comm: true }} ] }} ]
aggregators: [ {{ daemons: a, peers: [ {{ daemons: s, updaters: [ {{ interval: 1s }} ] }} ] }} ]
plugins: {{ store_csv: {{ config: {{ path: /proc/self/cwd, buffer: 0 }} }} }}
stores: {{ all: {{ daemons: a, plugin: store_csv, container: {CONTAINER}, schema: all }} }}"
    ));
    let model = template.groups.values().flat_map(|group| group.stores.values()).next().unwrap();
    cluster.plugins.retain(|_, plugin| !plugin.stores());
    let schemas = cluster.plugins.values().filter(|plugin| !is_broken(&plugin.instance)).map(schema_of);
    let policy = |schema: &str| StoragePolicy { name: schema.into(), schema: Some(schema.into()), ..model.clone() };
    let policies: BTreeMap<Name, _> = schemas.map(|schema| (schema.into(), policy(schema))).collect();
    let producers = cluster.groups.values().flat_map(|group| group.producers.values());
    let sources: BTreeSet<Name> = producers.map(|producer| producer.daemon.clone()).collect();
    for (name, group) in &mut cluster.groups {
        let stores = !sources.contains(&group.aggregators[0]) && !is_broken(name);
        group.stores = if stores { policies.clone() } else { BTreeMap::new() };
    }
    cluster.plugins.extend(template.plugins);
}
