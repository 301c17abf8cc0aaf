//! Says what works otherwise than it seems on a daemon, and what maestro leaves as it is.

use std::collections::BTreeMap;

use super::{Reconciler, drift};
use crate::controller::finding::{Finding, FindingKind, Loss};
use crate::desired::startup::{NotInForce, not_in_force};
use crate::desired::{DaemonConfig, Renamed, Site, Strangers};
use crate::notation::Name;

impl Reconciler {
    pub(super) fn findings(&self, site: &Site, config: &DaemonConfig) -> Vec<Finding> {
        let mut found: Vec<Finding> = self.contest.is_on().then(drift::finding).into_iter().collect();
        let Strangers { updaters, producers } = site.strangers(self.name(), config, &self.observed);
        let alone = |harm: &str, command: &str, first: &Name| {
            format!(
                "that costs twice{harm}. No maestro has made them, so maestro leaves them alone; {command} ends that for {first}"
            )
        };
        let updaters = updaters.first().cloned().map(|first| {
            let cure = alone("", &format!("`updtr_stop name={first}`, then `updtr_del name={first}`"), &first);
            Finding { objects: updaters, ..Finding::new(FindingKind::DuplicateUpdaters, cure) }
        });
        let producers = producers.first().cloned().map(|first| {
            let cure = alone(", and the level above may miss samples", &format!("`prdcr_stop name={first}`"), &first);
            Finding { objects: producers, ..Finding::new(FindingKind::DuplicateProducers, cure) }
        });
        let renamed = site.renamed(config, &self.observed, self.numbering).map(|Renamed { plugin, now, then }| {
            let cure = format!(
                "`{now}` becomes `{then}`, because plugin {plugin} will be configured as the YAML says. To keep the names, \
                 write them as `instance` and `producer` into its `config`"
            );
            Finding::new(FindingKind::SetsRenamedOnRestart, cure)
        });
        found.extend([updaters, producers, renamed].into_iter().flatten());
        found.extend(self.retries.not_kept().map(|(subject, command)| {
            let cure = format!(
                "the last one was `{}`. Something undoes that there, or the daemon takes another value than it is given; \
                 its log may say why. Maestro sends it less and less often",
                command.without_secrets()
            );
            Finding::new(FindingKind::IneffectiveCommands(subject.clone()), cure)
        }));
        found.extend(self.suspects.killers.iter().map(|policy| {
            let cure = "the other policies store. If its metric sets have lists, one may be empty: add a `decomposition` of \
                        the type `as_is`. maestro tries it again when the configuration changes";
            let loss = Loss::NotStored { policy: policy.clone(), sets: 1 };
            Finding { loss, ..Finding::new(FindingKind::CrashingPolicy(policy.clone()), cure) }
        }));
        found.extend(self.withheld.findings());
        found.extend(self.find_options(site));
        found.extend(self.clock.finding(self.name()));
        found
    }

    /// The options that the daemon would have after a restart.
    fn find_options(&self, site: &Site) -> impl Iterator<Item = Finding> {
        let producers = site.group_of(self.name()).map_or(const { &BTreeMap::new() }, |group| &group.producers);
        let daemon = site.cluster.daemons.get(self.name());
        let found = daemon.map(|daemon| not_in_force(&daemon.options, producers, &self.observed)).unwrap_or_default();
        found.into_iter().map(|NotInForce { option, value, present, line }| {
            let cure = format!(
                "it is {present} there, and ldmsd takes it at its start only. Start it again with `{line}` in its \
                 configuration file"
            );
            Finding::new(FindingKind::OptionNeedsRestart { option, value }, cure)
        })
    }
}
