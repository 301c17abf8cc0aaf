//! Finds the plugins that depend on a job plugin.
//!
//! A sampler looks up its `job_set` once, and keeps reading that set after the job plugin has deleted it. The rows then
//! have the last job ID for ever, unless the sampler is reloaded too.

use crate::config::model::may_be_same_set;
use crate::desired::config::{DaemonConfig, PluginWanted};
use crate::ldmsd::{LdmsVersion, PluginLibrary, PluginProperty};
use crate::util::Name;

/// The set that a sampler without the option `job_set` reads.
const DEFAULT_JOB_SET: &str = "job_info";

impl DaemonConfig {
    /// Returns the plugins that read one of the metric sets of a library. `sets` is empty if their names are unknown.
    pub(crate) fn job_set_readers(&self, library: &str, sets: &[&str]) -> Vec<(&Name, &PluginWanted)> {
        let is_job_plugin = |library: &str| PluginLibrary::named(library).has(PluginProperty::MakesJobSet);
        if !is_job_plugin(library) {
            return Vec::new();
        }
        let reads = |reader: &PluginWanted| match reader.option_values("job_set").next() {
            Some(_) if sets.is_empty() => true,
            job_set => {
                let job_set = self.expand(job_set.unwrap_or(DEFAULT_JOB_SET));
                sets.iter().any(|set| may_be_same_set(&job_set, &self.expand(set)))
            }
        };
        let samplers =
            self.plugins.iter().filter(|(_, other)| other.schedule.is_some() && !is_job_plugin(&other.plugin));
        samplers.filter(|(_, reader)| reads(reader)).collect()
    }

    /// Returns whether a plugin with these metric sets, and every plugin that reads them, works after a reload.
    pub(crate) fn can_reload(&self, library: &str, sets: &[&str], version: LdmsVersion) -> bool {
        let follows = |(_, reader): &(&Name, &PluginWanted)| {
            let reader = PluginLibrary::named(&reader.plugin);
            reader.can(PluginProperty::Reload, version) && !reader.has_on(version, PluginProperty::KeepsJobSet)
        };
        PluginLibrary::named(library).can(PluginProperty::Reload, version)
            && self.job_set_readers(library, sets).iter().all(follows)
    }
}

#[cfg(test)]
mod tests {
    use crate::config::parse::parse_valid;
    use crate::desired::{IndexedCluster, Roles};
    use crate::ldmsd::Observation;

    #[test]
    fn only_a_job_plugin_has_readers() {
        let cluster = parse_valid(
            "daemons: [ { names: node, hosts: node, endpoints: [ { ports: 411, maestro_comm: true } ] } ]
samplers: [ { daemons: node, plugins: [ { name: loadavg, interval: 1s, config: { job_set: node/jobs } } ] } ]",
        );
        let config = IndexedCluster::of(cluster.into()).daemon_config(
            &"node".into(),
            &Roles::default(),
            &Observation::default(),
        );
        assert_eq!(["slurm_sampler", "meminfo"].map(|library| config.job_set_readers(library, &[]).len()), [1, 0]);
    }
}
