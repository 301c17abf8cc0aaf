//! Collects the findings of a daemon: problems that are not obvious, and that maestro leaves to the operator.

use std::collections::BTreeMap;

use super::Reconciler;
use crate::controller::facts::finding::Finding;
use crate::desired::startup::{InactiveOption, inactive_options};
use crate::desired::{
    DaemonConfig, DaemonPlugins, IndexedCluster, Renamed, Subject, UnmanagedObjects, Withheld, duplicate_plugins,
    duplicate_policies, outdated_variables, removed_items_needing_restart, stores_needing_restart,
};
use crate::ldmsd::{ConfigHazard, Numbering};
use crate::report::catalog::collection::AdvertisingIncompatible;
use crate::report::catalog::daemon_settings::{
    ClustersMixed, CommandIneffective, ConfigWithheld, DuplicatePlugins, DuplicateProducers, DuplicateStoragePolicies,
    DuplicateUpdaters, OptionNeedsRestart, PluginNeedsRestart, RemovalNeedsRestart, SetNamesWillChange,
    VariableNeedsRestart,
};
use crate::report::catalog::ldms_versions::CheckUnreadable;
use crate::report::catalog::metric_sets::TooManySets;
use crate::report::catalog::plugins::NoPlugins;
use crate::report::catalog::storage::StoreNeedsRestart;
use crate::util::{Name, NameSet};

impl Reconciler {
    /// Returns all current findings of the daemon.
    pub(super) fn findings(
        &mut self,
        site: &IndexedCluster,
        config: &DaemonConfig,
        withheld: Vec<Withheld>,
        incompatible_aggregators: NameSet,
    ) -> Vec<Finding> {
        let doubled_data = self.doubled_data(config, &withheld);
        let mut findings = withheld_objects(withheld);
        if !incompatible_aggregators.is_empty() {
            let is_v44 = self.view.is_v44;
            let finding = Finding::new(move |all| AdvertisingIncompatible {
                daemons: all.places,
                aggregators: all.objects,
                is_v44,
            });
            findings.push(finding.with_objects(incompatible_aggregators));
        }
        findings.extend(self.gate.conflicts.finding());
        findings.extend(self.found.finding());
        findings.extend(self.unmanaged_objects(site, config));
        findings.extend(doubled_data);
        findings.extend(self.lack_of_plugins(site));
        findings.extend(self.sets_renamed_on_restart(site, config));
        findings.extend(self.ineffective_commands());
        findings.extend(self.gate.hung_plugins.findings());
        findings.extend(self.options_needing_restart(site));
        findings.extend(self.stores_needing_restart(config));
        findings.extend(self.plugins_needing_restart(config));
        findings.extend(self.removals_needing_restart(site, config));
        findings.extend(self.variables_needing_restart(config));
        findings.extend(self.slow_plugins(site));
        findings.extend(self.copies.is_too_large.then(|| Finding::new(|all| TooManySets { aggregators: all.places })));
        findings.extend(self.unreadable_checks());
        findings.extend(self.clock.finding(self.name()));
        findings
    }

    /// Finds updaters and producers that maestro did not create, and that interfere with its own.
    fn unmanaged_objects(&self, site: &IndexedCluster, config: &DaemonConfig) -> Vec<Finding> {
        let UnmanagedObjects { updaters, producers, foreign } =
            site.unmanaged_objects(self.name(), config, &self.observed, &self.last_applied);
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

    /// Finds storage policies and plugins that maestro did not create, and that double the rows of its own.
    fn doubled_data(&self, config: &DaemonConfig, withheld: &[Withheld]) -> Vec<Finding> {
        let mut findings = Vec::new();
        let mut policies =
            duplicate_policies(config, &self.observed, |policy| self.view.idle_policies.contains_key(policy));
        // A withheld policy is missing from `config`, and is maestro's own all the same.
        policies.retain(|policy| withheld.iter().all(|each| each.subject != Subject::StoragePolicy(policy.clone())));
        if !policies.is_empty() {
            let finding =
                Finding::new(|all| DuplicateStoragePolicies { aggregators: all.places, policies: all.objects });
            findings.push(finding.with_objects(policies));
        }
        for (plugin, can_unload) in duplicate_plugins(config, &self.observed, self.numbering, &self.refused_plugins()) {
            findings.push(Finding::new(move |all| DuplicatePlugins {
                samplers: all.places,
                plugin: plugin.clone(),
                can_unload,
            }));
        }
        findings
    }

    /// Finds that a sampler is collected, and has no plugin from the configuration or from a file of its own.
    fn lack_of_plugins(&self, site: &IndexedCluster) -> Option<Finding> {
        let name = self.name();
        let is_empty = self.observed.plugins.is_empty()
            && !site.should_sample(name)
            && site.relations.group_of(name).is_none()
            && site.relations.groups_above(name).next().is_some();
        is_empty.then(|| Finding::new(|all| NoPlugins { samplers: all.places }))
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

    fn unreadable_checks(&self) -> impl Iterator<Item = Finding> {
        self.copies.unreadable.iter().map(|(&query, problem)| {
            let problem = problem.clone();
            Finding::new(move |all| CheckUnreadable { daemons: all.places, query, problem: problem.clone() })
        })
    }

    fn ineffective_commands(&self) -> impl Iterator<Item = Finding> {
        self.gate.retries.ineffective().map(|(subject, command)| {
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

    fn plugins_needing_restart(&mut self, config: &DaemonConfig) -> Vec<Finding> {
        let finding =
            |plugin: Name| Finding::new(move |all| PluginNeedsRestart { daemons: all.places, plugin: plugin.clone() });
        let plugins = DaemonPlugins::new(config, &self.observed, &self.last_applied, self.numbering);
        self.outdated_plugins = plugins.needing_restart().cloned().collect();
        self.outdated_plugins.iter().cloned().map(finding).collect()
    }

    fn removals_needing_restart(&self, site: &IndexedCluster, config: &DaemonConfig) -> impl Iterator<Item = Finding> {
        let mut kept = removed_items_needing_restart(config, &self.observed, &self.last_applied, self.numbering);
        if let Some((ports, daemon)) = self.former_ports.as_ref().zip(site.cluster.daemons.get(self.name())) {
            kept.extend(ports.removed(daemon).map(|listener| listener.to_string()));
        }
        kept.into_iter().map(|subject| {
            Finding::new(move |all| RemovalNeedsRestart { daemons: all.places, subject: subject.clone() })
                .without_delay()
        })
    }

    fn variables_needing_restart(&self, config: &DaemonConfig) -> impl Iterator<Item = Finding> {
        outdated_variables(config, &self.last_applied).into_iter().map(|(variable, plugins)| {
            let finding = Finding::new(move |all| VariableNeedsRestart {
                daemons: all.places,
                variable: variable.clone(),
                plugins: all.objects,
            });
            finding.with_objects(plugins)
        })
    }

    /// Finds the configured options that ldmsd accepts only when it starts, and that the daemon does not have.
    fn options_needing_restart(&self, site: &IndexedCluster) -> impl Iterator<Item = Finding> {
        let producers = site.group_of(self.name()).map_or(const { &BTreeMap::new() }, |group| &group.producers);
        let daemon = site.cluster.daemons.get(self.name());
        let options = daemon.map_or_default(|daemon| inactive_options(&daemon.options, producers, &self.observed));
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

/// Returns a finding for each withheld plugin and storage policy, and one for all withheld producers.
fn withheld_objects(withheld: Vec<Withheld>) -> Vec<Finding> {
    let mut producers: BTreeMap<ConfigHazard, NameSet> = BTreeMap::new();
    let mut findings = Vec::new();
    for Withheld { subject, hazard, loses_rows } in withheld {
        match &subject {
            Subject::Producer(name) => producers.entry(hazard).or_default().extend([name.clone()]),
            Subject::StoragePolicy(name) => {
                // A condition follows the totals of its findings, and a restart ends the policy that was still running.
                let finding = withheld_finding(subject.to_string(), hazard, Some(name.clone()));
                findings.push(finding.with_unstored_sets(usize::from(loses_rows)));
            }
            _ => findings.push(withheld_finding(subject.to_string(), hazard, None)),
        }
    }
    for (hazard, names) in producers {
        findings.push(withheld_finding("producers".to_owned(), hazard, None).with_objects(names));
    }
    findings
}

fn withheld_finding(subject: String, hazard: ConfigHazard, policy: Option<Name>) -> Finding {
    Finding::new(move |all| ConfigWithheld {
        daemons: all.places,
        subject: subject.clone(),
        names: all.objects,
        hazard: hazard.clone(),
        idle_policy: policy.clone().filter(|_| all.unstored_sets > 0),
    })
}
