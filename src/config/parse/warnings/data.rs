//! Derives the schemas and metric sets that the samplers of a cluster produce, as far as the file determines them.

use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools;

use crate::config::model::{Cluster, Plugin, PluginConfig, Relations};
use crate::config::yaml::suggestions::suggestion;
use crate::ldmsd::PluginProperty;
use crate::util::HasVariable;
use crate::util::Name;

/// Options that select the metrics of a metric set.
const METRIC_SELECTION_OPTIONS: [&str; 4] = ["device", "ifaces", "maxcpu", "metrics"];

pub(super) struct SampledData {
    pub(super) schemas: BTreeSet<String>,
    /// The schemas whose metric sets contain lists.
    pub(super) with_lists: BTreeSet<String>,
    pub(super) with_about_200_metrics: BTreeSet<String>,
    /// For each schema, the distinct combinations of options that select its metrics.
    metrics: BTreeMap<String, BTreeSet<Vec<String>>>,
    /// The libraries of the plugins that produce each schema.
    libraries: BTreeMap<String, BTreeSet<String>>,
    /// Whether `schemas` is known to contain every schema of the cluster.
    pub(super) is_complete: bool,
}

impl SampledData {
    pub(super) fn of(cluster: &Cluster, relations: &Relations) -> SampledData {
        let samplers = cluster.samplers.values().flat_map(|group| &group.plugins);
        let keys: BTreeSet<&Name> = samplers.chain(cluster.groups.values().flat_map(|group| &group.plugins)).collect();
        // A daemon without plugins in this file may load some from its own configuration file.
        let is_described = |name| !relations.sampler_groups_of(name).is_empty() || relations.group_of(name).is_some();
        let mut data = SampledData {
            schemas: BTreeSet::new(),
            with_lists: BTreeSet::new(),
            with_about_200_metrics: BTreeSet::new(),
            metrics: BTreeMap::new(),
            libraries: BTreeMap::new(),
            is_complete: cluster.daemons.keys().all(is_described),
        };
        for plugin in keys.into_iter().filter_map(|key| cluster.plugins.get(key)) {
            data.add(plugin);
        }
        data
    }

    fn add(&mut self, plugin: &Plugin) {
        let configured: Vec<&str> = plugin.config.iter().flat_map(|config| config.values_of("schema")).collect();
        let produced: Vec<String> = match &configured[..] {
            [] => vec![plugin.plugin.clone(), plugin.instance.to_string()],
            configured => configured.iter().map(ToString::to_string).collect(),
        };
        if plugin.library().has(PluginProperty::HasLists) {
            self.with_lists.extend(produced.iter().cloned());
        }
        if plugin.library().has(PluginProperty::HasAbout200Metrics) {
            self.with_about_200_metrics.insert(produced[0].clone());
        }
        let chosen = plugin
            .config
            .iter()
            .flat_map(PluginConfig::others)
            .filter(|(key, _)| METRIC_SELECTION_OPTIONS.contains(key));
        let chosen: Vec<String> = chosen.map(|(key, value)| format!("`{key}: {value}`")).collect();
        self.metrics.entry(produced[0].clone()).or_default().insert(chosen);
        if plugin.makes_sets() {
            self.libraries.entry(produced[0].clone()).or_default().insert(plugin.plugin.clone());
        }
        if configured.is_empty() {
            self.schemas.insert(plugin.plugin.clone());
        }
        self.is_complete &= plugin.has_known_schema() && !configured.iter().any(|schema| schema.has_variable());
        self.schemas.extend(configured.into_iter().map(str::to_owned));
    }

    /// Returns whether the metric sets of a schema have different metrics, because their plugins have different
    /// options.
    pub(super) fn differs(&self, schema: &str) -> bool {
        self.metrics.get(schema).is_some_and(|metrics| metrics.len() > 1)
    }

    pub(super) fn libraries_of(&self, schema: &str) -> Vec<&str> {
        self.libraries.get(schema).into_iter().flatten().map(String::as_str).collect()
    }

    /// Returns the help text for a schema that no sampler produces.
    pub(super) fn unknown_schema_help(&self, schema: &str) -> String {
        let listed = self.schemas.iter().map(|schema| format!("`{schema}`")).join(", ");
        suggestion(
            schema,
            self.schemas.iter().map(String::as_str),
            &format!("use a schema that the samplers produce: {listed}"),
        )
    }
}

/// Returns whether all metric sets of the cluster have their default names.
pub(super) fn has_only_default_set_names(cluster: &Cluster) -> bool {
    let is_unnamed = |config: &PluginConfig| {
        matches!(config, PluginConfig::Attributes(_)) && config.values_of("instance").is_empty()
    };
    let keys = cluster.samplers.values().flat_map(|entry| &entry.plugins);
    keys.filter_map(|key| cluster.plugins.get(key))
        .all(|plugin| plugin.has_known_schema() && plugin.config.iter().all(is_unnamed))
}

/// Returns the default names of the metric sets of some samplers. `suffix` selects the part after the daemon's name.
pub(super) fn default_set_names<'c>(
    cluster: &'c Cluster,
    relations: &'c Relations,
    daemons: impl Iterator<Item = &'c Name>,
    suffix: fn(&Plugin) -> &str,
) -> impl Iterator<Item = String> {
    daemons.flat_map(move |daemon| {
        let entries = relations.sampler_groups_of(daemon).iter().filter_map(|entry| cluster.samplers.get(entry));
        let plugins = entries.flat_map(|entry| &entry.plugins).filter_map(|key| cluster.plugins.get(key));
        plugins.map(move |plugin| format!("{daemon}/{}", suffix(plugin)))
    })
}
