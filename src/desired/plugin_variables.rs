//! Remembers which value of a variable a plugin has read. ldmsd expands `${NAME}` when it receives the `config`, so a
//! later value has no effect until the plugin is loaded again.

use std::collections::BTreeMap;

use super::applied_key::AppliedKey;
use super::change::AppliedEntry;
use super::config::DaemonConfig;
use super::inventory::instance_name;
use super::last_applied::LastApplied;
use super::services::variable_command;
use super::subject::Subject;
use crate::ldmsd::{Numbering, Observation};
use crate::util::NameSet;

/// Records the previous value for each configured plugin that uses a variable which is about to change.
pub(super) fn review(
    config: &DaemonConfig,
    observed: &Observation,
    last_applied: &mut LastApplied,
    numbering: Numbering,
) {
    last_applied
        .forget(|key| matches!(key, AppliedKey::Variable { plugin, .. } if !observed.plugins.contains_key(plugin)));
    for (variable, value) in &config.environment {
        let subject = Subject::Environment(variable.clone());
        if last_applied.remembers(&AppliedEntry::new(&subject, &variable_command(variable, value).to_string())) {
            continue;
        }
        let reference = format!("${{{variable}}}");
        for (instance, wanted) in &config.plugins {
            let plugin = instance_name(instance, &wanted.plugin, numbering);
            let is_user = wanted.configs.iter().any(|options| options.contains(&reference));
            // The record of a first load can be older than the variables that were sent before it.
            let loaded = Subject::Plugin(plugin.clone());
            if is_user && last_applied.was_accepted(&loaded) && !last_applied.is_loading(&loaded) {
                last_applied.keep_copy(&subject, AppliedKey::Variable { plugin, variable: variable.clone() });
            }
        }
    }
}

/// Returns the variables of which plugins have read another value than the configured one, each with these plugins.
pub(crate) fn outdated_variables(config: &DaemonConfig, last_applied: &LastApplied) -> BTreeMap<String, NameSet> {
    let mut outdated: BTreeMap<String, NameSet> = BTreeMap::new();
    for key in last_applied.keys() {
        if let AppliedKey::Variable { plugin, variable } = key
            && let Some(value) = config.environment.get(variable)
            && last_applied.contradicts(&AppliedEntry::new(key.clone(), &variable_command(variable, value).to_string()))
        {
            outdated.entry(variable.clone()).or_default().insert(plugin.clone());
        }
    }
    outdated
}
