//! Decides what is safe for a plugin whose change may have been interrupted.
//!
//! No daemon reports whether a plugin without metric sets has been configured. Where ldmsd refuses a second `config`,
//! sending one finds that out and repairs it. For the other plugins, only the record can tell.

use super::steps::{CONFIGURED, SAMPLER_CONFIGURED, configure};
use super::unloading::unloaded_entry;
use super::{DaemonPlugins, Instance, entry_of};
use crate::desired::change::Step;
use crate::desired::config::PluginWanted;
use crate::desired::subject::Subject;
use crate::ldmsd::{LdmsVersion, PluginLibrary, PluginProperty};
use crate::util::Name;

impl DaemonPlugins<'_> {
    /// Returns whether `term` harms the daemon unless the plugin has accepted a configuration.
    pub(super) fn term_needs_config(&self, library: &str) -> bool {
        let has = |property| PluginLibrary::named(library).has_on(self.version, property);
        has(PluginProperty::UnloadNeedsUse) || has(PluginProperty::HangsAfterRefusal)
    }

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
