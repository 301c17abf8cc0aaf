//! Removes the objects with a [`ConfigHazard`] from a daemon's desired state. A running maestro and generated files
//! both take this step.
//!
//! A withheld object is not pruned, so whatever the daemon has under its name keeps running.

use std::collections::BTreeMap;

use super::config::DaemonConfig;
use super::inventory::instance_name;
use super::last_applied::LastApplied;
use super::subject::Subject;
use super::{destinations, plugins, policies};
use crate::ldmsd::observation::ObservedPolicy;
use crate::ldmsd::{ConfigHazard, FurtherOptions, LdmsVersion, Observation, PluginLibrary, PluginProperty};
use crate::util::Name;

/// An object of the configuration that a daemon does not get.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Withheld {
    pub subject: Subject,
    pub hazard: ConfigHazard,
    /// Whether the object is a storage policy, and the daemon has no working one in its place.
    pub loses_rows: bool,
}

impl Withheld {
    /// Returns whether this keeps an object of `config` from changing. A store is withheld under the names of its policies.
    pub(crate) fn covers(&self, object: &Subject, config: &DaemonConfig) -> bool {
        match (&self.hazard, &self.subject, object) {
            (ConfigHazard::InFurtherConfig(_), ..) => false,
            (
                ConfigHazard::Csv(_) | ConfigHazard::FunctionCsv(_),
                Subject::StoragePolicy(policy),
                Subject::Plugin(store),
            ) => config.policies.get(policy).is_some_and(|wanted| wanted.instance == *store),
            _ => self.subject == *object,
        }
    }
}

impl DaemonConfig {
    /// Removes and returns the objects that would crash a daemon of this version, or that cannot work on it.
    pub fn withhold_hazards(
        &mut self,
        version: LdmsVersion,
        further: FurtherOptions,
        observed: &Observation,
        last_applied: &LastApplied,
    ) -> Vec<Withheld> {
        let mut withholding =
            Withholding { config: self, version, further, observed, last_applied, withheld: Vec::new() };
        withholding.check_plugins();
        withholding.check_instances();
        withholding.check_policies();
        withholding.check_producers();
        withholding.withheld
    }
}

struct Withholding<'a> {
    config: &'a mut DaemonConfig,
    version: LdmsVersion,
    further: FurtherOptions,
    observed: &'a Observation,
    last_applied: &'a LastApplied,
    withheld: Vec<Withheld>,
}

impl Withholding<'_> {
    fn check_plugins(&mut self) {
        let hazards = self.config.plugins.iter().filter_map(|(instance, wanted)| {
            Some((
                instance.clone(),
                ConfigHazard::of_plugin(&wanted.plugin, &wanted.configs, self.version, self.further)?,
            ))
        });
        for (instance, hazard) in hazards.collect::<Vec<_>>() {
            if matches!(hazard, ConfigHazard::InFurtherConfig(_)) {
                self.withhold_further_configs(instance, hazard);
            } else {
                self.withhold_plugin(instance, hazard);
            }
        }
    }

    fn withhold_further_configs(&mut self, instance: Name, hazard: ConfigHazard) {
        let Some(wanted) = self.config.plugins.get_mut(&instance) else { return };
        let all = wanted.configs.clone();
        wanted.configs.retain(|options| {
            ConfigHazard::of_config(&wanted.plugin, options, &all, self.version, self.further).is_none()
        });
        wanted.legacy_configs.clone_from(&wanted.configs);
        self.withheld.push(Withheld { subject: Subject::Plugin(instance), hazard, loses_rows: false });
    }

    /// Leaves one instance of each library that loads only once: the loaded one, or otherwise the first.
    fn check_instances(&mut self) {
        let mut instances: BTreeMap<String, Vec<Name>> = BTreeMap::new();
        for (instance, wanted) in &self.config.plugins {
            if !PluginLibrary::named(&wanted.plugin).can(PluginProperty::LoadTwice, self.version) {
                instances.entry(wanted.plugin.clone()).or_default().push(instance.clone());
            }
        }
        for (library, mut instances) in instances {
            let is_loaded = |instance: &Name| {
                let found = self.observed.plugins.get(&instance_name(instance, &library, self.version.numbering()));
                found.is_some_and(|found| found.plugin.as_ref() == Some(&library))
            };
            let loaded = instances.iter().position(is_loaded);
            let first = instances.remove(loaded.unwrap_or(0));
            for second in instances {
                self.withhold_second_instance(&library, &first, second);
            }
            if loaded.is_none() && plugins::is_used_up(&library, &first, self.observed, self.last_applied, self.version)
            {
                // The instance with the previous name keeps sampling.
                self.config.to_prune.plugins.retain(|plugin| plugin.library != library);
                self.withhold_plugin(first, ConfigHazard::LoadedBefore { library });
            }
        }
    }

    fn withhold_second_instance(&mut self, library: &str, first: &Name, second: Name) {
        let is_same = self.config.plugins[first].configs == self.config.plugins[&second].configs;
        let mut is_replaced = false;
        // A policy of 4.4 names only the library, so it has always used the first instance.
        if is_same || self.version == LdmsVersion::V44 {
            for policy in self.config.policies.values_mut().filter(|policy| policy.instance == second) {
                policy.instance = first.clone();
                is_replaced = is_same;
            }
        }
        if is_replaced {
            self.config.plugins.remove(&second);
        } else {
            let hazard = ConfigHazard::SecondInstance { library: library.to_owned(), instance: first.to_string() };
            self.withhold_plugin(second, hazard);
        }
    }

    /// Withholds a plugin instance and the storage policies that use it.
    fn withhold_plugin(&mut self, instance: Name, hazard: ConfigHazard) {
        let users = self.config.policies.iter().filter(|(_, policy)| policy.instance == instance);
        let users: Vec<Name> = users.map(|(name, _)| name.clone()).collect();
        self.config.plugins.remove(&instance);
        if users.is_empty() {
            self.withheld.push(Withheld {
                subject: Subject::Plugin(instance),
                hazard: hazard.clone(),
                loses_rows: false,
            });
        }
        for policy in users {
            self.withhold_policy(policy, hazard.clone());
        }
    }

    fn check_policies(&mut self) {
        let hazards = self.config.policies.iter().filter_map(|(name, wanted)| {
            let policy = &wanted.policy;
            let reopens = || {
                destinations::was_opened(self.config, wanted, self.observed, self.last_applied)
                    && !policies::runs_as_desired(name, self.config, self.observed, self.last_applied)
            };
            let hazard =
                ConfigHazard::of_policy(&wanted.library, policy.schema.as_deref(), policy.decomposition.is_some())
                    .or_else(|| reopens().then(|| ConfigHazard::Reopening { library: wanted.library.clone() }));
            Some((name.clone(), hazard?))
        });
        for (policy, hazard) in hazards.collect::<Vec<_>>() {
            self.withhold_policy(policy, hazard);
        }
    }

    fn withhold_policy(&mut self, name: Name, hazard: ConfigHazard) {
        let Some(wanted) = self.config.policies.remove(&name) else { return };
        let works = |found: &&ObservedPolicy| {
            let hazard = ConfigHazard::of_policy(&found.plugin, found.schema.as_deref(), found.decomposition.is_some());
            found.running && hazard.is_none()
        };
        // A renamed policy keeps running under its previous name.
        let is_predecessor =
            |found: &&ObservedPolicy| found.name == name || destinations::is_same(self.config, &wanted, found);
        let predecessor = self.observed.policies.values().filter(works).find(is_predecessor);
        if let Some(predecessor) = predecessor {
            self.config.to_prune.policies.remove(&predecessor.name);
        }
        // An interrupted replacement leaves a stopped policy behind, which must not be started again.
        if matches!(hazard, ConfigHazard::Reopening { .. })
            && self.observed.policies.get(&name).is_some_and(|found| !found.running)
        {
            self.config.to_prune.policies.insert(name.clone());
        }
        self.withheld.push(Withheld {
            subject: Subject::StoragePolicy(name),
            hazard,
            loses_rows: predecessor.is_none(),
        });
    }

    fn check_producers(&mut self) {
        self.config.producers.retain(|name, wanted| {
            let Some(hazard) = ConfigHazard::of_producer(wanted.producer.kind.word(), self.version) else {
                return true;
            };
            self.withheld.push(Withheld { subject: Subject::Producer(name.clone()), hazard, loses_rows: false });
            false
        });
    }
}
