//! Finds sampler plugins whose metric sets would be renamed if the plugins were reconfigured.
//!
//! A running plugin is left alone, whoever configured it (see `plugins`). It gets the cluster's configuration only when
//! its daemon restarts or its configuration changes.

use super::config::{DaemonConfig, PluginWanted};
use super::indexed_cluster::IndexedCluster;
use super::inventory::instance_name;
use crate::ldmsd::{Numbering, Observation, PluginLibrary};
use crate::util::Name;

/// A plugin whose metric sets would be renamed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Renamed {
    pub plugin: Name,
    /// The current name of the plugin's metric set, or of the first of several.
    pub now: String,
    /// The name that the metric set would have with the configuration.
    pub then: String,
}

impl IndexedCluster {
    /// Returns the first plugin of a daemon whose metric sets `config` would rename.
    pub(crate) fn renamed(
        &self,
        config: &DaemonConfig,
        observed: &Observation,
        numbering: Numbering,
    ) -> Option<Renamed> {
        // An event-driven plugin names its sets after the events. A restart gives those sets an update hint too.
        let periodic = config
            .plugins
            .iter()
            .filter(|(_, wanted)| !PluginLibrary::named(&wanted.plugin).expectation().may_be_idle());
        let mut plugins = periodic.filter(|(_, wanted)| wanted.schedule.is_some());
        plugins.find_map(|(instance, wanted)| {
            let name = instance_name(instance, &wanted.plugin, numbering);
            let found = observed.plugins.get(&name)?;
            // Sets that a plugin creates after its start have arbitrary names, and no update hint.
            let sets = found.sets.iter().filter(|set| set.hint.is_some()).map(|set| set.instance.as_str());
            let sets: Vec<&str> = sets.collect();
            let (now, then) = current_and_future_name(wanted, &sets)?;
            Some(Renamed { plugin: instance.clone(), now, then })
        })
    }
}

/// Returns the current and the future name of a plugin's first set; `None` if the name is unchanged or unknown.
fn current_and_future_name(wanted: &PluginWanted, sets: &[&str]) -> Option<(String, String)> {
    let instances: Vec<&str> = wanted.option_values("instance").collect();
    let then = instances.first()?;
    // Only the daemon knows the values of variables.
    if instances.iter().any(|instance| instance.contains('$')) {
        return None;
    }
    // Some plugins have several sets. They name these after the instance, or after the producer.
    let producers = if sets.len() > 1 { wanted.option_values("producer").collect() } else { Vec::new() };
    let is_kept = |set: &&str| instances.iter().chain(&producers).any(|name| set.starts_with(name));
    if sets.iter().any(is_kept) {
        return None;
    }
    let now = sets.first()?;
    Some(((*now).to_owned(), (*then).to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(config: &str, sets: &[&str]) -> Option<(String, String)> {
        let configs = vec![config.to_owned()];
        let wanted = PluginWanted {
            plugin: "meminfo".into(),
            configs,
            legacy_configs: Vec::new(),
            default_id: None,
            schedule: None,
        };
        current_and_future_name(&wanted, sets)
    }

    #[test]
    fn set_that_would_be_renamed_is_found() {
        let config = "producer=sampler-1 instance=sampler-1/meminfo component_id=${LDMS_COMPONENT_ID}";
        let renamed = Some(("node1/meminfo".to_owned(), "sampler-1/meminfo".to_owned()));
        assert_eq!(of(config, &["node1/meminfo"]), renamed);
        assert_eq!(of(config, &["sampler-1/mem"]).unwrap().0, "sampler-1/mem");
        for kept in [&[][..], &["sampler-1/meminfo"], &["sampler-1/meminfo/a"], &["sampler-1/eth0", "sampler-1/eth1"]] {
            assert_eq!(of(config, kept), None, "{kept:?}");
        }
    }

    #[test]
    fn names_with_variables_are_not_compared() {
        assert_eq!(of("producer=${HOSTNAME} instance=${HOSTNAME}/meminfo", &["node1/meminfo"]), None);
    }
}
