//! Decides what is safe for a plugin whose change may have been interrupted.
//!
//! No daemon reports whether a plugin has been configured, and ldmsd passes a second `config` on to the plugin, which may
//! then do its work twice or not at all. A loaded plugin therefore counts as configured, and its changes are written ahead.
//! Only a plugin that tolerates a second `config`, and shows that it may lack the first, needs no such record.

use super::steps::{CONFIGURED, RUNNING, configure};
use super::unloading::{set_names, term_needs_config, unloaded_entry};
use super::{DaemonPlugins, Instance, entry_of};
use crate::desired::change::{Change, Step, WriteAhead};
use crate::desired::subject::Subject;
use crate::ldmsd::{Expectation, LdmsVersion, PluginLibrary, PluginProperty, Verb};
use crate::util::Name;

impl DaemonPlugins<'_> {
    /// Returns whether a loaded instance has metric sets, or is on record as having accepted a configuration.
    pub(super) fn is_surely_configured(&self, name: &Name) -> bool {
        let (record, any_entry) = (self.last_applied, entry_of(name, &[]));
        self.observed.plugins.get(name).is_some_and(|found| found.has_sets)
            || (record.knows(&Subject::Plugin(name.clone()))
                && !record.was_refused(&any_entry)
                && !record.is_unknown(&any_entry)
                && !record.remembers(&unloaded_entry(name)))
    }

    /// Returns whether a loaded plugin gets `config`, although its record does not contradict the desired one.
    pub(super) fn needs_config(&self, plugin: &Instance<'_>) -> bool {
        let has_sets = plugin.found.is_some_and(|found| found.has_sets);
        // A periodic sampler without a metric set has no rows to lose, and its `start` could crash the daemon.
        let is_periodic = PluginLibrary::named(&plugin.wanted.plugin).expectation() == Expectation::Periodic;
        let shows_config = || (is_periodic && plugin.wanted.schedule.is_some()) || self.shows_its_config(plugin);
        let seems_unconfigured = || shows_config() && !has_sets && !self.has_own_policy(plugin);
        if self.last_applied.was_refused(&plugin.entry) {
            !has_sets || plugin.wanted.schedule.is_none()
        } else {
            !self.last_applied.holds(&plugin.entry) && seems_unconfigured()
        }
    }

    /// Returns whether a plugin is repaired without a record. Its metric set or its storage policy follows its `config`.
    fn shows_its_config(&self, plugin: &Instance<'_>) -> bool {
        let library = PluginLibrary::named(&plugin.wanted.plugin);
        let has_set_at_once = library.expectation() == Expectation::Periodic && !library.lacks_update_hint();
        let is_sampler = plugin.wanted.schedule.is_some() && plugin.wanted.configs.len() == 1 && has_set_at_once;
        library.has(PluginProperty::ToleratesSecondConfig)
            && (is_sampler || self.config.has_policy_for(plugin.instance))
    }

    /// Returns whether the daemon has one of the configured storage policies of a store.
    pub(super) fn has_own_policy(&self, plugin: &Instance<'_>) -> bool {
        let mut own = self.config.policies.iter().filter(|(_, wanted)| wanted.instance == *plugin.instance);
        own.any(|(name, wanted)| self.observed.policies.get(name).is_some_and(|found| found.plugin == wanted.library))
    }

    /// Returns whether a plugin that cannot be reloaded may get `config`, although it may have had one. A periodic
    /// sampler shows by its metric sets whether it has.
    pub(super) fn may_configure_in_doubt(&self, plugin: &Instance<'_>) -> bool {
        let library = PluginLibrary::named(&plugin.wanted.plugin);
        library.has(PluginProperty::ToleratesSecondConfig)
            || library.expectation() == Expectation::Periodic
            || self.last_applied.was_refused(&plugin.entry)
    }

    /// Returns the `config` steps of a plugin that may or may not have had them.
    pub(super) fn configure_again(&self, plugin: &Instance<'_>) -> Vec<Step> {
        let Instance { name, wanted, entry, .. } = plugin;
        let lacks_set = PluginLibrary::named(&wanted.plugin).expectation() == Expectation::Periodic;
        let is_unconfigured = lacks_set || self.last_applied.was_refused(entry);
        configure(name, wanted, if is_unconfigured { self.proof_of_config(plugin) } else { CONFIGURED }).collect()
    }

    /// Returns the refusals of a `config` which show that an interrupted change has configured and started the plugin.
    pub(super) fn proof_of_config(&self, plugin: &Instance<'_>) -> &'static [i32] {
        if self.version == LdmsVersion::Main && self.last_applied.is_unknown(&plugin.entry) { RUNNING } else { &[] }
    }

    /// Returns whether a change of a plugin must be written ahead.
    pub(super) fn write_ahead_of(&self, change: &Change, plugin: &Instance<'_>) -> WriteAhead {
        let is_fragile = term_needs_config(&plugin.wanted.plugin, self.version);
        if !change.sends(Verb::Load) {
            WriteAhead::No
        } else if change.sends(Verb::Term) && (is_fragile || self.has_job_set_readers(&plugin.name)) {
            WriteAhead::Required
        } else if is_fragile || !self.shows_its_config(plugin) {
            WriteAhead::IfPossible
        } else {
            WriteAhead::No
        }
    }

    /// Returns whether other plugins must be reloaded once a loaded one is gone. Only the record shows that afterwards.
    pub(super) fn has_job_set_readers(&self, name: &Name) -> bool {
        self.observed.plugins.get(name).is_some_and(|found| {
            !self.config.job_set_readers(found.plugin.as_deref().unwrap_or(name), &set_names(found)).is_empty()
        })
    }

    /// Returns whether another `config` could hang the daemon, because the plugin has refused one, or may have.
    pub(super) fn would_hang_daemon(&self, plugin: &Instance<'_>) -> bool {
        let Instance { name, wanted, entry, .. } = plugin;
        let library = PluginLibrary::named(&wanted.plugin);
        if !library.has(PluginProperty::HangsAfterRefusal) {
            return false;
        }
        let mut options = wanted.configs.iter().flat_map(|options| options.split_whitespace());
        let legacy_configs = entry_of(name, &wanted.legacy_configs);
        self.last_applied.was_refused(entry)
            || (wanted.schedule.is_none()
                && wanted.legacy_configs != wanted.configs
                && self.last_applied.remembers(&legacy_configs))
            || (self.last_applied.is_unknown(entry)
                && !options.all(|word| word.split('=').next().is_some_and(|option| library.knows(option))))
    }
}
