//! Warns about plugin instances that ldmsd does not create, that would crash it, or that sample the same data twice.

use std::collections::{BTreeMap, BTreeSet};

use crate::config::model::{Cluster, Plugin, PluginConfig, Relations};
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::places::ClusterPart;
use crate::ldmsd::{ConfigHazard, FurtherOptions, LdmsVersion, PluginProperty, PluginRole};
use crate::util::HasVariable;
use crate::util::{Name, hostlist};

pub(super) fn check(cluster: &Cluster, relations: &Relations, report: &Report) {
    warn_about_overlapping_entries(cluster, relations, report);
    for (name, entry) in &cluster.samplers {
        let part = ClusterPart::Samplers(name.clone());
        check_plugins(cluster, entry.plugins.iter().map(|key| (key, part.clone())), report);
    }
    for (name, group) in &cluster.groups {
        let own = group.plugins.iter().map(|key| (key, ClusterPart::Peers(name.clone())));
        let stores = group.stores.values();
        let stores = stores.map(|policy| (&policy.plugin, ClusterPart::Selection(name.clone(), policy.name.clone())));
        check_plugins(cluster, own.chain(stores), report);
    }
}

/// Checks the plugins that the daemons of one entry load. Each key comes with the place that uses the plugin.
fn check_plugins<'c>(cluster: &'c Cluster, uses: impl Iterator<Item = (&'c Name, ClusterPart)>, report: &Report) {
    let mut instances: BTreeMap<&Name, (&Plugin, ClusterPart)> = BTreeMap::new();
    for (plugin, part) in uses.filter_map(|(key, part)| Some((cluster.plugins.get(key)?, part))) {
        instances.entry(&plugin.instance).or_insert((plugin, part));
    }
    let mut first_instances: BTreeMap<&str, &Name> = BTreeMap::new();
    for (instance, (plugin, part)) in instances {
        let library = &plugin.plugin;
        let can = |ability| plugin.library().can(ability, LdmsVersion::V45);
        let first = *first_instances.entry(library).or_insert(instance);
        if first != instance && !can(PluginProperty::LoadTwice) {
            let hazard = ConfigHazard::SecondInstance { library: library.clone(), instance: first.to_string() };
            report.warn_at(
                &part,
                format!("plugin `{instance}` will not be created, because {hazard}"),
                hazard.remedy(),
            );
        } else if *instance != **library && !can(PluginProperty::Rename) {
            report.warn_at(
                &part,
                format!(
                    "LDMS 4.5.2 and later do not create plugin `{instance}`, because `{library}` cannot be renamed"
                ),
                format!("name the plugin instance `{library}`"),
            );
        } else if let Some(hazard) = config_hazard(plugin, LdmsVersion::V45) {
            let versions = if config_hazard(plugin, LdmsVersion::Main).is_none() {
                " on LDMS 4.5"
            } else if config_hazard(plugin, LdmsVersion::V44).is_none() {
                " on LDMS 4.5 and later"
            } else {
                ""
            };
            report.warn_at(
                &part,
                format!("maestro withholds {}plugin `{instance}`{versions}, because {hazard}", hazard.withheld_part()),
                hazard.remedy(),
            );
        } else {
            warn_about_refused_options(plugin, &part, report);
        }
    }
}

/// Warns about a `config` that the plugin refuses on every node. That ends an ldmsd which starts from a file.
fn warn_about_refused_options(plugin: &Plugin, part: &ClusterPart, report: &Report) {
    let Plugin { instance, config, .. } = plugin;
    // A word that is a variable may stand for any options.
    let is_open = |config: &PluginConfig| match config {
        PluginConfig::Line(line) => line.split_whitespace().any(|word| word.starts_with("${")),
        PluginConfig::Attributes(attributes) => attributes.keys().any(|key| key.starts_with("${")),
    };
    let required = plugin.library().required_options().iter();
    let missing = required.filter(|options| options.split('|').all(|option| plugin.option(option).is_none()));
    let missing: Vec<&str> = missing.filter_map(|options| options.split('|').next()).collect();
    if !missing.is_empty() && !config.iter().any(is_open) {
        let options = missing.join("` and `");
        report.warn_at(
            part,
            format!("ldmsd will reject plugin `{instance}`, because its `config` lacks `{options}`"),
            format!("add `{options}` to the plugin's `config`"),
        );
    }
    let is_valid = |perm: &str| {
        perm.has_variable() || matches!(u32::from_str_radix(perm.trim_start_matches("0o"), 8), Ok(1..=0o777))
    };
    if plugin.library().is_standard()
        && plugin.makes_sets()
        && let Some(perm) = plugin.option("perm").filter(|perm| !is_valid(perm))
    {
        report.warn_at(
            part,
            format!("plugin `{instance}` cannot use `perm={perm}`, which is not an octal number from 1 to 777"),
            "write the permissions of the metric sets in octal, such as `0640`",
        );
    }
}

fn config_hazard(plugin: &Plugin, version: LdmsVersion) -> Option<ConfigHazard> {
    let has_identity = plugin.gets_default_identity() && plugin.library().role() != PluginRole::Store;
    let identity = if has_identity { "producer= instance= component_id=" } else { "" };
    let line = |config: &PluginConfig| match config {
        PluginConfig::Line(line) => format!("{identity} {line}"),
        PluginConfig::Attributes(_) => {
            config.words().fold(identity.to_owned(), |line, (key, value)| format!("{line} {key}={value}"))
        }
    };
    let mut lines: Vec<String> = plugin.config.iter().map(line).collect();
    if lines.is_empty() {
        lines.push(identity.to_owned());
    }
    ConfigHazard::of_plugin(&plugin.plugin, &lines, version, FurtherOptions::of_files(version))
}

/// Warns about daemons on which two entries sample the same schema, usually because a hostlist is too wide.
fn warn_about_overlapping_entries(cluster: &Cluster, relations: &Relations, report: &Report) {
    let schemas = |entry: &Name| -> BTreeSet<&str> {
        cluster.samplers[entry].plugins.iter().filter_map(|key| cluster.plugins.get(key)?.schema()).collect()
    };
    for (entry, group) in &cluster.samplers {
        let mut shared: BTreeMap<&Name, Vec<&Name>> = BTreeMap::new();
        for daemon in &group.daemons {
            let before = relations.sampler_groups_of(daemon).iter().take_while(|other| *other != entry);
            before.for_each(|other| shared.entry(other).or_default().push(daemon));
        }
        for (other, daemons) in shared {
            for schema in schemas(entry).intersection(&schemas(other)) {
                let daemons = hostlist::fold(&daemons);
                let message =
                    format!("two samplers entries sample `{schema}` on `{daemons}`, so the data is stored twice");
                report.warn_at(
                    &ClusterPart::Samplers(entry.clone()),
                    message,
                    "remove the plugin or the overlapping daemons from one entry",
                );
            }
        }
    }
}
