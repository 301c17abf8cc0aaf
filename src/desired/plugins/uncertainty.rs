//! Decides what is safe for a plugin whose change may have been interrupted.
//!
//! No daemon reports whether a plugin without metric sets has been configured. Where ldmsd refuses a second `config`,
//! sending one finds that out and repairs it. For the other plugins, only the record can tell, so their changes
//! are written ahead.

use super::steps::{CONFIGURED, SAMPLER_CONFIGURED, configure};
use super::unloading::{set_names, term_needs_config, unloaded_entry};
use super::{DaemonPlugins, Instance, entry_of};
use crate::desired::change::{Change, Step, WriteAhead};
use crate::desired::config::PluginWanted;
use crate::desired::subject::Subject;
use crate::ldmsd::{LdmsVersion, PluginLibrary, PluginProperty, Verb};
use crate::util::Name;

impl DaemonPlugins<'_> {
    /// Returns whether a loaded instance has metric sets, or is on record as having accepted a configuration.
    pub(super) fn is_surely_configured(&self, name: &Name) -> bool {
        let (record, any_entry) = (self.last_applied, entry_of(name, &[]));
        self.observed.plugins.get(name).is_some_and(|found| !found.sets.is_empty())
            || (record.knows(&Subject::Plugin(name.clone()))
                && !record.was_refused(&any_entry)
                && !record.is_unknown(&any_entry)
                && !record.remembers(&unloaded_entry(name)))
    }

    /// Returns the steps of a plugin that may or may not have been configured.
    pub(super) fn configure_again(&self, plugin: &Instance<'_>) -> Vec<Step> {
        let Instance { name, wanted, entry, .. } = plugin;
        let accept = if refuses_second_config(&wanted.plugin, self.version) {
            SAMPLER_CONFIGURED
        } else if self.last_applied.was_refused(entry) {
            (&[][..], "")
        } else {
            (CONFIGURED, "")
        };
        configure(name, wanted, accept).collect()
    }

    /// Returns the steps after whose success a plugin has a configuration, and so survives `term`.
    pub(super) fn ensure_config(&self, plugin: &Instance<'_>) -> Vec<Step> {
        let accept = if self.version == LdmsVersion::V44 { (&[][..], "") } else { SAMPLER_CONFIGURED };
        configure(&plugin.name, &plugin.wanted, accept).collect()
    }

    /// Returns whether a change of a plugin must be written ahead.
    pub(super) fn write_ahead_of(&self, change: &Change, plugin: &Instance<'_>) -> WriteAhead {
        let wanted = &*plugin.wanted;
        let is_fragile = term_needs_config(&wanted.plugin, self.version);
        // The next maestro resends the options of a store, and of a sampler without metric sets.
        let may_stay_incomplete = !self.config.has_policy_for(plugin.instance)
            && (wanted.configs.len() > 1 || (wanted.schedule.is_none() && !tolerates_config(wanted, self.version)));
        if !change.sends(Verb::Load) {
            WriteAhead::No
        } else if change.sends(Verb::Term) && (is_fragile || self.has_job_set_readers(&plugin.name)) {
            WriteAhead::Required
        } else if is_fragile || may_stay_incomplete || self.may_crash_on_config(plugin) {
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

    /// Returns whether a loaded plugin may have a configuration, and would not survive another.
    pub(super) fn may_crash_on_config(&self, plugin: &Instance<'_>) -> bool {
        PluginLibrary::named(&plugin.wanted.plugin).has(PluginProperty::CrashesOnSecondConfig)
            && !refuses_second_config(&plugin.wanted.plugin, self.version)
            && !self.last_applied.was_refused(&plugin.entry)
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
            || (wanted.legacy_configs != wanted.configs && self.last_applied.remembers(&legacy_configs))
            || (self.last_applied.is_unknown(entry)
                && !options.all(|word| word.split('=').next().is_some_and(|option| library.knows(option))))
    }
}

/// Returns whether ldmsd itself refuses a second `config`, so that the plugin never sees it.
fn refuses_second_config(library: &str, version: LdmsVersion) -> bool {
    version != LdmsVersion::V44 && !PluginLibrary::named(library).can(PluginProperty::LoadTwice, version)
}

/// Returns whether `config` does no harm to a loaded plugin that neither samples nor stores, whatever its history.
pub(super) fn tolerates_config(wanted: &PluginWanted, version: LdmsVersion) -> bool {
    refuses_second_config(&wanted.plugin, version)
        && !PluginLibrary::named(&wanted.plugin).has(PluginProperty::HangsAfterRefusal)
}
