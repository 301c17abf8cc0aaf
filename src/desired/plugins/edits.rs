//! Says what becomes of the plugins that maestro finds on a daemon.

use std::collections::{BTreeMap, BTreeSet};

use super::{DaemonPlugins, Instance, State, has_other_library, schedule_differences};
use crate::desired::change::digest;
use crate::desired::inventory::instance_name;
use crate::desired::store_plugins::is_configured_once;
use crate::desired::{AppliedEntry, Edit, Subject};
use crate::util::Name;

impl<'a> DaemonPlugins<'a> {
    pub(crate) fn edits(&self) -> impl Iterator<Item = (Subject, Edit)> {
        self.instances().filter_map(|plugin| Some((Subject::Plugin(plugin.instance.clone()), self.edit_of(&plugin)?)))
    }

    fn edit_of(&self, plugin: &Instance<'a>) -> Option<Edit> {
        let Some(found) = plugin.found else { return Some(Edit::Add) };
        let comparison = self.config.compare();
        let differences = match (self.state_of(plugin), has_other_library(&plugin.wanted, found)) {
            (State::Outdated(_), true) => {
                comparison.value("plugin", plugin.wanted.plugin.as_str(), plugin.loaded_library()).differences
            }
            (State::Outdated(_) | State::Fragile(_), false) => {
                comparison.value("config", "as in the file", "unknown").differences
            }
            (_, true) => return None,
            (_, false) => schedule_differences(self.config, found, plugin.wanted.schedule.as_ref()?),
        };
        Edit::of_existing(differences, true)
    }

    /// Returns the entries of the loaded plugins that are not in the record, except those that maestro has `found`,
    /// and those that no reload can change.
    pub(crate) fn loaded_since_record(&self, found: &BTreeSet<Name>) -> Vec<AppliedEntry> {
        let new = self.instances().filter(|plugin| {
            plugin.found.is_some()
                && !self.last_applied.has_key_of(&plugin.entry)
                && !found.contains(&plugin.name)
                && !is_configured_once(&plugin.wanted.plugin)
        });
        new.map(|plugin| plugin.entry).collect()
    }

    /// Returns a digest of each plugin's options and of the variables in them, by its name on the daemon.
    /// The second digest is that of the options which maestro 0.10.0 may have sent instead.
    pub(crate) fn option_digests(&self) -> BTreeMap<Name, [String; 2]> {
        let expand =
            |text: String, (variable, value): (&String, &String)| text.replace(&format!("${{{variable}}}"), value);
        let digest_of =
            |configs: &Vec<String>| digest(&self.config.environment.iter().fold(configs.join("; "), expand));
        let digests = self
            .instances()
            .map(|plugin| (plugin.name, [&plugin.wanted.configs, &plugin.wanted.legacy_configs].map(digest_of)));
        digests.collect()
    }

    /// Returns the entry that causes a reload of a plugin once it is marked as unknown; `None` if no reload is safe.
    pub(crate) fn entry_for_reload(&self, name: &Name) -> Option<AppliedEntry> {
        let plugin = self.instances().find(|plugin| plugin.name == *name)?;
        let mut record = self.last_applied.clone();
        record.mark_unknown(plugin.entry.clone());
        let state = DaemonPlugins { last_applied: &record, ..*self }.state_of(&plugin);
        (matches!(state, State::Outdated(_)) && !is_configured_once(&plugin.wanted.plugin))
            .then(|| plugin.entry.clone())
    }

    /// Returns the configured plugins that are loaded although nothing was sent for them, by their names on the daemon.
    pub(crate) fn unrecorded(&self) -> impl Iterator<Item = Name> {
        let plugins = self.config.plugins.iter();
        let names = plugins.map(|(instance, wanted)| instance_name(instance, &wanted.plugin, self.version.numbering()));
        names.filter(|name| {
            self.observed.plugins.contains_key(name) && !self.last_applied.knows(&Subject::Plugin(name.clone()))
        })
    }
}
