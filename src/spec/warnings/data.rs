//! What the samplers of a cluster deliver, as far as the file tells.

use std::collections::{BTreeMap, BTreeSet};

use crate::cluster::{Cluster, Plugin, PluginConfig};
use crate::notation::Name;
use crate::spec::fields::suggestion;

/// Plugins whose metric sets have lists. A list may be empty on some daemons.
const WITH_LISTS: [&str; 5] = ["coretemp", "curated_metrics", "cxi_sampler", "procnetdev2", "procstat2"];
/// Options that say which metrics the sets have.
const CHOOSING_METRICS: [&str; 4] = ["device", "ifaces", "maxcpu", "metrics"];

pub(super) struct Data {
    pub(super) schemas: BTreeSet<String>,
    /// Those of metric sets with lists.
    pub(super) with_lists: BTreeSet<String>,
    /// What samplers are told of the metrics of a schema.
    metrics: BTreeMap<String, BTreeSet<Vec<String>>>,
    /// The libraries of the plugins that produce each schema.
    libraries: BTreeMap<String, BTreeSet<String>>,
    /// Whether there are no others.
    pub(super) is_complete: bool,
}

impl Data {
    pub(super) fn of(cluster: &Cluster) -> Data {
        let samplers = cluster.samplers.values().flat_map(|group| &group.plugins);
        let keys: BTreeSet<&Name> = samplers.chain(cluster.groups.values().flat_map(|group| &group.plugins)).collect();
        // A daemon without plugins here may have some in a configuration file of its own.
        let sampling: BTreeSet<&Name> = cluster.samplers.values().flat_map(|group| &group.daemons).collect();
        let aggregating: BTreeSet<&Name> = cluster.groups.values().flat_map(|group| &group.aggregators).collect();
        let mut data = Data {
            schemas: BTreeSet::new(),
            with_lists: BTreeSet::new(),
            metrics: BTreeMap::new(),
            libraries: BTreeMap::new(),
            is_complete: cluster.daemons.keys().all(|name| sampling.contains(name) || aggregating.contains(name)),
        };
        for plugin in keys.into_iter().filter_map(|key| cluster.plugins.get(key)) {
            data.add(plugin);
        }
        data
    }

    fn add(&mut self, plugin: &Plugin) {
        let given: Vec<&str> = plugin.config.iter().flat_map(|config| config.values_of("schema")).collect();
        let made: Vec<String> = match &given[..] {
            [] => vec![plugin.plugin.clone(), plugin.instance.to_string()],
            given => given.iter().map(ToString::to_string).collect(),
        };
        if WITH_LISTS.contains(&plugin.plugin.as_str()) {
            self.with_lists.extend(made.iter().cloned());
        }
        let chosen =
            plugin.config.iter().flat_map(PluginConfig::others).filter(|(key, _)| CHOOSING_METRICS.contains(key));
        let chosen: Vec<String> = chosen.map(|(key, value)| format!("`{key}: {value}`")).collect();
        self.metrics.entry(made[0].clone()).or_default().insert(chosen);
        if plugin.makes_sets() {
            self.libraries.entry(made[0].clone()).or_default().insert(plugin.plugin.clone());
        }
        if given.is_empty() {
            self.schemas.insert(plugin.plugin.clone());
        }
        self.is_complete &= plugin.is_called_as_its_schema() && !given.iter().any(|schema| schema.contains("${"));
        self.schemas.extend(given.into_iter().map(str::to_owned));
    }

    /// Whether metric sets of a schema have different metrics, because plugins have different options.
    pub(super) fn differs(&self, schema: &str) -> bool {
        self.metrics.get(schema).is_some_and(|metrics| metrics.len() > 1)
    }

    pub(super) fn libraries_of(&self, schema: &str) -> Vec<&str> {
        self.libraries.get(schema).into_iter().flatten().map(String::as_str).collect()
    }

    /// Advice for whoever has named a schema that no sampler makes.
    pub(super) fn schema_like(&self, schema: &str) -> String {
        let listed = self.schemas.iter().map(|schema| format!("`{schema}`")).collect::<Vec<_>>().join(", ");
        suggestion(
            schema,
            self.schemas.iter().map(String::as_str),
            &format!("use a schema that the samplers produce: {listed}"),
        )
    }
}

/// The name of each metric set of a cluster that the file tells, and whether it tells all of them.
pub(super) fn instances(cluster: &Cluster) -> (Vec<String>, bool) {
    let (mut instances, mut is_complete) = (Vec::new(), true);
    for group in cluster.samplers.values() {
        for plugin in group.plugins.iter().filter_map(|key| cluster.plugins.get(key)) {
            let is_usual = plugin.is_called_as_its_schema()
                && plugin.config.iter().all(|config| {
                    matches!(config, PluginConfig::Attributes(_)) && config.values_of("instance").is_empty()
                });
            is_complete &= is_usual;
            if is_usual {
                instances.extend(group.daemons.iter().map(|daemon| format!("{daemon}/{}", plugin.instance)));
            }
        }
    }
    (instances, is_complete)
}
