//! Remembers the containers and schemas that a store has written to, if opening one again would crash ldmsd
//! ([`PluginProperty::CrashesOnReopen`]).

use super::applied_key::AppliedKey;
use super::change::AppliedEntry;
use super::config::{DaemonConfig, PolicyWanted};
use super::last_applied::LastApplied;
use crate::ldmsd::observation::ObservedPolicy;
use crate::ldmsd::{Observation, PluginLibrary, PluginProperty};

/// Returns the entry for a destination, or `None` if the library can open it any number of times.
fn entry(library: &str, container: Option<&str>, schema: Option<&str>) -> Option<AppliedEntry> {
    let is_affected = PluginLibrary::named(library).has(PluginProperty::CrashesOnReopen);
    let (container, schema) = container.zip(schema).filter(|_| is_affected)?;
    Some(AppliedEntry::new(
        AppliedKey::Opened { library: library.to_owned(), destination: format!("{container}/{schema}") },
        "",
    ))
}

fn wanted_entry(config: &DaemonConfig, wanted: &PolicyWanted) -> Option<AppliedEntry> {
    let [container, schema] =
        [&wanted.policy.container, &wanted.policy.schema].map(|text| Some(config.expand(text.as_ref()?)));
    entry(&wanted.library, container.as_deref(), schema.as_deref())
}

fn observed_entry(found: &ObservedPolicy) -> Option<AppliedEntry> {
    entry(&found.plugin, found.container.as_deref(), found.schema.as_deref()).filter(|_| found.running)
}

/// Records the destinations of the running policies.
pub(super) fn review(observed: &Observation, last_applied: &mut LastApplied) {
    for entry in observed.policies.values().filter_map(observed_entry) {
        last_applied.assume(entry);
    }
}

/// Forgets the destinations of a library that has been loaded again with fresh state.
pub(super) fn forget(library: &str, last_applied: &mut LastApplied) {
    last_applied.forget(|key| matches!(key, AppliedKey::Opened { library: opener, .. } if opener == library));
}

/// Returns whether a running policy has the destination that a desired one could not open again.
pub(super) fn is_same(config: &DaemonConfig, wanted: &PolicyWanted, found: &ObservedPolicy) -> bool {
    observed_entry(found).is_some_and(|entry| Some(entry) == wanted_entry(config, wanted))
}

/// Returns whether starting a policy would open a destination a second time.
pub(super) fn was_opened(
    config: &DaemonConfig,
    wanted: &PolicyWanted,
    observed: &Observation,
    last_applied: &LastApplied,
) -> bool {
    wanted_entry(config, wanted).is_some_and(|entry| last_applied.remembers(&entry))
        || observed.policies.values().any(|found| is_same(config, wanted, found))
}
