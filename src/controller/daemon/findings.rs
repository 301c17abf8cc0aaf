//! Collects the findings of a daemon: problems that are not obvious, and that maestro leaves to the operator.

use std::collections::BTreeMap;

use super::Reconciler;
use crate::controller::finding::Finding;
use crate::desired::startup::{InactiveOption, inactive_options};
use crate::desired::{DaemonConfig, IndexedCluster, Renamed, UnmanagedObjects, stores_needing_restart};
use crate::ldmsd::Numbering;
use crate::report::catalog::daemon_settings::{
    ClustersMixed, CommandIneffective, DuplicateProducers, DuplicateUpdaters, OptionNeedsRestart, SetNamesWillChange,
};
use crate::report::catalog::storage::StoreNeedsRestart;

impl Reconciler {
    /// Returns all current findings of the daemon.
    pub(super) fn findings(&self, site: &IndexedCluster, config: &DaemonConfig) -> Vec<Finding> {
        let mut findings = Vec::new();
        findings.extend(self.conflicts.finding());
        findings.extend(self.unmanaged_objects(site, config));
        findings.extend(self.sets_renamed_on_restart(site, config));
        findings.extend(self.ineffective_commands());
        findings.extend(self.quarantine.findings());
        findings.extend(self.hung_plugins.findings());
        findings.extend(self.options_needing_restart(site));
        findings.extend(self.stores_needing_restart(config));
        findings.extend(self.slow_plugins(site));
        findings.extend(self.clock.finding(self.name()));
        findings
    }

    /// Finds updaters and producers that maestro did not create, and that interfere with its own.
    fn unmanaged_objects(&self, site: &IndexedCluster, config: &DaemonConfig) -> Vec<Finding> {
        let UnmanagedObjects { updaters, producers, foreign } =
            site.unmanaged_objects(self.name(), config, &self.observed);
        let mut findings = Vec::new();
        if !updaters.is_empty() {
            let finding = Finding::new(|all| DuplicateUpdaters { aggregators: all.places, updaters: all.objects });
            findings.push(finding.with_objects(updaters));
        }
        if !producers.is_empty() {
            let finding = Finding::new(|all| DuplicateProducers { aggregators: all.places, producers: all.objects });
            findings.push(finding.with_objects(producers));
        }
        // On 4.5, the second cluster has its own updaters and stores.
        if self.numbering == Numbering::V44 && !foreign.is_empty() {
            let finding = Finding::new(|all| ClustersMixed { aggregators: all.places, producers: all.objects });
            findings.push(finding.with_objects(foreign));
        }
        findings
    }

    fn sets_renamed_on_restart(&self, site: &IndexedCluster, config: &DaemonConfig) -> Option<Finding> {
        let Renamed { plugin, now, then } = site.renamed(config, &self.observed, self.numbering)?;
        Some(Finding::new(move |all| SetNamesWillChange {
            daemons: all.places,
            plugin: plugin.clone(),
            current: now.clone(),
            future: then.clone(),
        }))
    }

    fn ineffective_commands(&self) -> impl Iterator<Item = Finding> {
        self.retries.ineffective().map(|(subject, command)| {
            let subject = subject.to_string();
            let command = command.without_secrets();
            Finding::new(move |all| CommandIneffective {
                daemons: all.places,
                subject: subject.clone(),
                command: command.clone(),
            })
        })
    }

    fn stores_needing_restart(&self, config: &DaemonConfig) -> impl Iterator<Item = Finding> {
        stores_needing_restart(config, &self.last_applied).cloned().map(|plugin| {
            Finding::new(move |all| StoreNeedsRestart { aggregators: all.places, plugin: plugin.clone() })
        })
    }

    /// Finds the configured options that ldmsd accepts only when it starts, and that the daemon does not have.
    fn options_needing_restart(&self, site: &IndexedCluster) -> impl Iterator<Item = Finding> {
        let producers = site.group_of(self.name()).map_or(const { &BTreeMap::new() }, |group| &group.producers);
        let daemon = site.cluster.daemons.get(self.name());
        let options =
            daemon.map(|daemon| inactive_options(&daemon.options, producers, &self.observed)).unwrap_or_default();
        options.into_iter().map(|InactiveOption { option, value, present, line }| {
            Finding::new(move |all| OptionNeedsRestart {
                daemons: all.places,
                option: option.clone(),
                value: value.clone(),
                current: present.clone(),
                line: line.clone(),
            })
        })
    }
}
