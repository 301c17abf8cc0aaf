//! Decides whether a plugin may be unloaded, and builds the changes that reload or remove it.
//!
//! From LDMS 4.5 on, a library stays in memory after `term`, and many plugins then fail or crash ldmsd when they are
//! loaded again. Such a plugin is never unloaded. It keeps its configuration, and is only stopped when it is removed.

use super::DaemonPlugins;
use super::schedules::stopped_entry;
use super::steps::{load_and_start, stop, unload};
use crate::desired::applied_key::AppliedKey;
use crate::desired::change::{AppliedEntry, Change, Step, WriteAhead};
use crate::desired::config::{DaemonConfig, PluginWanted};
use crate::desired::inventory::{ManagedPlugin, instance_name};
use crate::desired::last_applied::LastApplied;
use crate::desired::subject::Subject;
use crate::desired::{policies, store_plugins};
use crate::ldmsd::observation::ObservedPlugin;
use crate::ldmsd::{Attribute, Command, LdmsVersion, Observation, PluginLibrary, PluginProperty, PluginRole, Verb};
use crate::util::Name;

/// Recorded instead of the configuration of a plugin instance that was unloaded.
const UNLOADED: &str = "unloaded";

const STORE_IN_USE: &str = "term was not sent, because a storage policy that maestro does not manage may use this \
    store, which keeps its previous configuration. Delete that policy, or restart this ldmsd";

impl DaemonPlugins<'_> {
    /// Returns whether a loaded instance, and every plugin that depends on it, works after a reload.
    pub(super) fn can_reload(&self, name: &Name, library: &str, sets: &[&str]) -> bool {
        self.survives_term(name, library) && self.config.can_reload(library, sets, self.version)
    }

    /// Returns whether a loaded instance may be unloaded without being loaded again immediately.
    pub(super) fn can_remove(&self, name: &Name, library: &str, sets: &[&str]) -> bool {
        let plugin = PluginLibrary::named(library);
        if plugin.role() != PluginRole::Store {
            return self.can_reload(name, library, sets);
        }
        // What a store leaves behind is tracked by `store_plugins` and `destinations`. It is unknown whether the store
        // has opened a container.
        !plugin.has_on(self.version, PluginProperty::UnloadNeedsUse)
    }

    fn survives_term(&self, name: &Name, library: &str) -> bool {
        !term_needs_config(library, self.version) || self.is_surely_configured(name)
    }

    /// Returns whether a storage policy may ever have used an instance of this name. Only aggregators have policies.
    pub(super) fn takes_policies(&self, library: &str, found: &ObservedPlugin, has_policy: bool) -> bool {
        let is_store = PluginLibrary::named(library).role() == PluginRole::Store && !self.config.updaters.is_empty();
        found.is_store && (has_policy || is_store)
    }

    /// Returns steps that unload an instance, behind those that make this safe for a store. Returns none if that has to
    /// wait.
    pub(super) fn after_placeholder(
        &self,
        name: &Name,
        library: &str,
        takes_policies: bool,
        steps: Vec<Step>,
    ) -> Vec<Step> {
        if steps.is_empty() || !takes_policies || !store_plugins::needs_placeholder(library, self.version) {
            return steps;
        }
        policies::placeholder(name, self.observed).map_or_default(|first| first.into_iter().chain(steps).collect())
    }

    /// Returns the plugins that were removed from the configuration and are still loaded, each with its name on the
    /// daemon.
    pub(super) fn removed(&self) -> impl Iterator<Item = (Name, &ManagedPlugin, &ObservedPlugin)> {
        let numbering = self.version.numbering();
        self.config.to_prune.plugins.iter().filter_map(move |plugin| {
            let name = instance_name(&plugin.instance, &plugin.library, numbering);
            // On 4.4 all instances of a library are the same one.
            let mut wanted = self.config.plugins.iter();
            let is_wanted = wanted.any(|(other, wanted)| instance_name(other, &wanted.plugin, numbering) == name);
            let found = self.observed.plugins.get(&name).filter(|_| !is_wanted)?;
            Some((name, plugin, found))
        })
    }

    /// Unloads the stores (if `stores` is set) or the other plugins that were removed from the configuration.
    pub(crate) fn prune(&self, stores: bool, changes: &mut Vec<Change>) {
        for (name, plugin, found) in self.removed().filter(|(_, plugin, _)| plugin.is_store == stores) {
            if store_plugins::has_permanent_config(&plugin.library, self.last_applied) {
                continue;
            }
            // `stop` is an error for a plugin of the type `store`, which includes some that write streams.
            let may_run = !plugin.is_store && !found.is_store;
            let (steps, entry) = if self.can_remove(&name, &plugin.library, &set_names(found)) {
                let takes_policies = self.takes_policies(&plugin.library, found, plugin.is_store);
                let steps =
                    self.after_placeholder(&name, &plugin.library, takes_policies, unload(&name, may_run).collect());
                if steps.is_empty() {
                    continue;
                }
                // A later instance of the same name must not inherit this instance's recorded configuration.
                (steps, unloaded_entry(&name))
            } else {
                let stopped = stopped_entry(&name);
                if !may_run || self.last_applied.remembers(&stopped) {
                    continue;
                }
                (vec![stop(&name)], stopped)
            };
            let has_readers = self.has_job_set_readers(&name);
            let mut change = Change::recorded(Subject::Plugin(name), steps, entry);
            if has_readers && change.deletes_sets() {
                change.write_ahead = WriteAhead::Required;
            }
            changes.push(change);
        }
    }

    /// Returns the plugins that were removed from the configuration and stay loaded, except idle stores.
    pub(crate) fn removed_but_kept(&self) -> impl Iterator<Item = Subject> {
        let kept = self.removed().filter(|(name, plugin, found)| {
            !plugin.is_store && !self.can_remove(name, &plugin.library, &set_names(found))
        });
        kept.map(|(name, ..)| Subject::Plugin(name))
    }

    /// Returns a trial load and unload of a library under its own name, so that a typo cannot remove a working plugin.
    /// Returns `None` if the library is known to exist, or would not survive the trial.
    pub(super) fn trial_load(&self, library: &str) -> Option<Change> {
        let name = Name::from(library);
        let entry = AppliedEntry::new(AppliedKey::Library(library.to_owned()), "");
        let plugin = PluginLibrary::named(library);
        let is_loaded =
            |(other, found): (&Name, &ObservedPlugin)| *other == name || found.plugin.as_deref() == Some(library);
        let was_interrupted = self.last_applied.is_unknown(&entry) && self.observed.plugins.contains_key(&name);
        let is_needed = plugin.can(PluginProperty::Reload, self.version)
            && !plugin.has_on(self.version, PluginProperty::UnloadNeedsUse)
            && !self.observed.plugins.iter().any(is_loaded)
            && !self.last_applied.remembers(&entry);
        if !is_needed && !was_interrupted {
            return None;
        }
        let load = Command::new(Verb::Load).with(Attribute::Name, library).with(Attribute::Plugin, library);
        let takes_policies = plugin.role() == PluginRole::Store;
        let mut steps = self.after_placeholder(&name, library, takes_policies, unload(&name, false).collect());
        if !was_interrupted {
            steps.insert(0, load.into());
        }
        Some(Change { write_ahead: WriteAhead::IfPossible, ..Change::recorded(Subject::Plugin(name), steps, entry) })
    }
}

pub(super) fn unloaded_entry(name: &Name) -> AppliedEntry {
    AppliedEntry::new(&Subject::Plugin(name.clone()), UNLOADED)
}

pub(super) fn set_names(found: &ObservedPlugin) -> Vec<&str> {
    found.sets.iter().map(|set| set.instance.as_str()).collect()
}

/// Returns whether a library cannot be loaded as a new `instance`, because the daemon has had an instance that it cannot
/// replace. maestro 0.3 unloaded such instances.
pub(crate) fn is_used_up(
    library: &str,
    instance: &Name,
    observed: &Observation,
    last_applied: &LastApplied,
    version: LdmsVersion,
) -> bool {
    let plugin = PluginLibrary::named(library);
    if plugin.can(PluginProperty::Reload, version) || plugin.role() == PluginRole::Store {
        return false;
    }
    observed.plugins.values().any(|found| found.plugin.as_deref() == Some(library))
        || last_applied.remembers(&unloaded_entry(instance))
}

/// The storage policies that use a store plugin. The plugin cannot be unloaded before they are deleted.
pub(super) struct StoreUsers<'a> {
    own: Vec<&'a Name>,
    /// Whether a policy that maestro does not manage uses the store.
    has_unmanaged_user: bool,
    /// Whether a policy that is about to be pruned uses the store.
    has_user_to_prune: bool,
}

impl<'a> StoreUsers<'a> {
    pub(super) fn of(
        instance: &Name,
        wanted: &PluginWanted,
        found: &ObservedPlugin,
        config: &'a DaemonConfig,
        observed: &Observation,
    ) -> StoreUsers<'a> {
        let library = found.plugin.as_ref().unwrap_or(&wanted.plugin);
        let is_store = wanted.schedule.is_none();
        let own = config
            .policies
            .iter()
            .filter(|(policy, user)| user.instance == *instance && is_store && observed.policies.contains_key(*policy));
        let mut others = observed
            .policies
            .iter()
            .filter(|(policy, found)| is_store && !config.policies.contains_key(*policy) && found.plugin == *library);
        StoreUsers {
            own: own.map(|(policy, _)| policy).collect(),
            has_user_to_prune: others.clone().any(|(policy, _)| config.to_prune.policies.contains(policy)),
            has_unmanaged_user: others.any(|(policy, _)| !config.to_prune.policies.contains(policy)),
        }
    }
}

/// Returns the steps that unload a plugin instance and load it again. The policies of a store must be deleted first.
/// They are added again after the next poll, a few milliseconds later ([`crate::ldmsd::operations::stores`]).
pub(super) fn reload(name: &Name, wanted: &PluginWanted, users: &StoreUsers<'_>) -> Vec<Step> {
    let is_started = wanted.schedule.is_some();
    if users.has_unmanaged_user {
        return unload(name, is_started).map(|step| Step { withheld: STORE_IN_USE, ..step }).collect();
    }
    if users.has_user_to_prune {
        return Vec::new();
    }
    let mut steps: Vec<Step> = users.own.iter().flat_map(|policy| policies::remove(policy)).collect();
    steps.extend(unload(name, is_started));
    steps.extend(load_and_start(name, wanted));
    steps
}

/// Returns whether `term` harms the daemon unless the plugin has accepted a configuration.
pub(super) fn term_needs_config(library: &str, version: LdmsVersion) -> bool {
    let has = |property| PluginLibrary::named(library).has_on(version, property);
    has(PluginProperty::UnloadNeedsUse) || has(PluginProperty::HangsAfterRefusal)
}
