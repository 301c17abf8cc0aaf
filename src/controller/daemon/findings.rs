//! Collects the findings of a daemon: problems that are not obvious, and that maestro leaves to the operator.

use std::collections::BTreeMap;

use super::Reconciler;
use crate::controller::finding::{Finding, FindingKind};
use crate::desired::startup::{NotInForce, not_in_force};
use crate::desired::{DaemonConfig, Renamed, Site, Strangers};
use crate::notation::Name;

impl Reconciler {
    /// Returns all current findings of the daemon.
    pub(super) fn findings(&self, site: &Site, config: &DaemonConfig) -> Vec<Finding> {
        let mut findings = Vec::new();
        findings.extend(self.conflicts.finding());
        findings.extend(self.unmanaged_duplicates(site, config));
        findings.extend(self.sets_renamed_on_restart(site, config));
        findings.extend(self.ineffective_commands());
        findings.extend(self.quarantine.findings());
        findings.extend(self.hung_plugins.findings());
        findings.extend(self.options_needing_restart(site));
        findings.extend(self.clock.finding(self.name()));
        findings
    }

    /// Finds updaters and producers that maestro did not create, and that duplicate its own.
    fn unmanaged_duplicates(&self, site: &Site, config: &DaemonConfig) -> Vec<Finding> {
        let Strangers { updaters, producers } = site.strangers(self.name(), config, &self.observed);
        let advice = |harm: &str, command: &str, first: &Name| {
            format!(
                "that costs twice{harm}. No maestro has made them, so maestro leaves them alone; {command} ends that \
                 for {first}"
            )
        };
        let mut findings = Vec::new();
        if let Some(first) = updaters.first() {
            let fix = advice("", &format!("`updtr_stop name={first}`, then `updtr_del name={first}`"), first);
            findings.push(Finding { objects: updaters, ..Finding::new(FindingKind::DuplicateUpdaters, fix) });
        }
        if let Some(first) = producers.first() {
            let fix = advice(", and the level above may miss samples", &format!("`prdcr_stop name={first}`"), first);
            findings.push(Finding { objects: producers, ..Finding::new(FindingKind::DuplicateProducers, fix) });
        }
        findings
    }

    fn sets_renamed_on_restart(&self, site: &Site, config: &DaemonConfig) -> Option<Finding> {
        let Renamed { plugin, now, then } = site.renamed(config, &self.observed, self.numbering)?;
        let fix = format!(
            "`{now}` becomes `{then}`, because plugin {plugin} will be configured as the YAML says. To keep the names, \
             write them as `instance` and `producer` into its `config`"
        );
        Some(Finding::new(FindingKind::SetsRenamedOnRestart, fix))
    }

    fn ineffective_commands(&self) -> impl Iterator<Item = Finding> {
        self.retries.ineffective().map(|(subject, command)| {
            let fix = format!(
                "the last one was `{}`. Something undoes that there, or the daemon takes another value than it is \
                 given; its log may say why. Maestro sends it less and less often",
                command.without_secrets()
            );
            Finding::new(FindingKind::IneffectiveCommands(subject.clone()), fix)
        })
    }

    /// Finds the configured options that ldmsd accepts only when it starts, and that the daemon does not have.
    fn options_needing_restart(&self, site: &Site) -> impl Iterator<Item = Finding> {
        let producers = site.group_of(self.name()).map_or(const { &BTreeMap::new() }, |group| &group.producers);
        let daemon = site.cluster.daemons.get(self.name());
        let options = daemon.map(|daemon| not_in_force(&daemon.options, producers, &self.observed)).unwrap_or_default();
        options.into_iter().map(|NotInForce { option, value, present, line }| {
            let fix = format!(
                "it is {present} there, and ldmsd takes it at its start only. Start it again with `{line}` in its \
                 configuration file"
            );
            Finding::new(FindingKind::OptionNeedsRestart { option, value }, fix)
        })
    }
}
