//! Decides when a store plugin may be unloaded or configured ([`crate::ldmsd::operations::stores`]).
//!
//! From LDMS 4.5 on, ldmsd never destroys a plugin instance that a storage policy has used, even after `term`. That has
//! two effects:
//!
//! - If a later instance of the same name has had no policy, its `term` crashes ldmsd. No daemon reports which instances
//!   have had one, so every `term` follows a placeholder policy. That is safe after any interruption.
//! - A plugin that is [`PluginProperty::ConfiguredOnce`] keeps its configuration until ldmsd restarts. [`LastApplied`]
//!   records that.

use super::applied_key::AppliedKey;
use super::change::{AppliedEntry, Change, Step};
use super::config::{DaemonConfig, PluginWanted};
use super::destinations;
use super::inventory::instance_name;
use super::last_applied::LastApplied;
use super::subject::Subject;
use crate::ldmsd::observation::ObservedPolicy;
use crate::ldmsd::{Attribute, LdmsVersion, Numbering, Observation, PluginLibrary, PluginProperty, Verb, csv_options};
use crate::util::Name;

const EINVAL: i32 = 22;

const CONFIG_IS_FINAL: &str = "config was not sent, because this plugin has rejected its configuration and accepts no \
    second attempt. Correct the error that the ldmsd log shows, then restart this ldmsd";

/// Returns the entry for the configuration that a library keeps until ldmsd restarts.
fn permanent_config_entry(library: &str, configs: &[String]) -> AppliedEntry {
    AppliedEntry::new(AppliedKey::PermanentConfig(library.to_owned()), &configs.join("; "))
}

/// Returns the entry that records that no earlier instance of a plugin holds a configuration, so that reloading it
/// gives a new plugin.
fn reloadable_entry(instance: &str) -> AppliedEntry {
    AppliedEntry::new(AppliedKey::Reloadable(instance.to_owned()), "")
}

fn unconfigured_entry(instance: &str) -> AppliedEntry {
    AppliedEntry::new(AppliedKey::Unconfigured(instance.to_owned()), "")
}

fn has_rejected_main_config(instance: &Name, last_applied: &LastApplied) -> bool {
    last_applied.remembers(&unconfigured_entry(instance))
        && !last_applied.was_accepted(&Subject::Plugin(instance.clone()))
}

/// Lets the storage policies wait for the main `config` among the steps of a store. That costs a round trip, which is
/// needless if the options are proven, or if the store works in spite of a rejection. It does on LDMS 4.4, and if its
/// settings are global, and outlast a reload.
pub(super) fn mark_main_config(
    steps: &mut [Step],
    name: &Name,
    wanted: &PluginWanted,
    last_applied: &LastApplied,
    version: LdmsVersion,
) {
    let library = PluginLibrary::named(&wanted.plugin);
    let keeps_settings = !library.can(PluginProperty::LoadTwice, version)
        && steps.iter().any(|step| step.command.verb == Verb::Term)
        && !last_applied.remembers(&unconfigured_entry(name));
    let main = library.main_config(&wanted.configs);
    let is_proven = library.has(PluginProperty::ChecksCsvOptions)
        && wanted.configs.get(main).is_some_and(|options| csv_options::are_proven(options, version));
    if let Some(step) = steps.iter_mut().filter(|step| step.command.verb == Verb::Config).nth(main) {
        step.precedes_policies = version != LdmsVersion::V44 && !keeps_settings && !is_proven;
    }
}

/// Returns whether a loaded store_csv may have rejected its rollover. It then refuses even a correct `config`, as a
/// configured one does, so only a reload tells the two apart. That costs no row, because no policy uses the instance.
pub(super) fn may_be_half_configured(
    instance: &Name,
    config: &DaemonConfig,
    observed: &Observation,
    last_applied: &LastApplied,
    version: LdmsVersion,
) -> bool {
    let Some(wanted) = config.plugins.get(instance) else { return false };
    let library = PluginLibrary::named(&wanted.plugin);
    let uses_another = |policy: &ObservedPolicy| {
        policy.plugin != wanted.plugin || config.policies.get(&policy.name).is_some_and(|own| own.instance != *instance)
    };
    let is_new_to_maestro = !last_applied.knows(&Subject::Plugin(instance.clone()));
    version != LdmsVersion::V44
        && library.has(PluginProperty::ChecksCsvOptions)
        && wanted
            .configs
            .get(library.main_config(&wanted.configs))
            .is_some_and(|options| csv_options::hides_rollover(options))
        && config.has_policy_for(instance)
        && observed.plugins.contains_key(instance)
        && (has_rejected_main_config(instance, last_applied)
            || (is_new_to_maestro && observed.policies.values().all(uses_another)))
}

pub(super) fn is_configured_once(library: &str) -> bool {
    PluginLibrary::named(library).has(PluginProperty::ConfiguredOnce)
}

pub(super) fn has_permanent_config(library: &str, last_applied: &LastApplied) -> bool {
    last_applied.has_key_of(&permanent_config_entry(library, &[]))
}

/// Records the configurations that have become permanent. `applied` returns the entry of a plugin that is configured as desired.
pub(super) fn review(
    config: &DaemonConfig,
    observed: &Observation,
    last_applied: &mut LastApplied,
    numbering: Numbering,
    applied: impl Fn(&Name, &PluginWanted, &LastApplied) -> AppliedEntry,
) {
    if numbering == Numbering::V44 {
        return;
    }
    for (policy, wanted) in &config.policies {
        let Some(plugin) = config.plugins.get(&wanted.instance) else { continue };
        let Some(found) = observed.policies.get(policy) else { continue };
        let name = instance_name(&wanted.instance, &wanted.library, numbering);
        if found.plugin != wanted.library {
            continue;
        }
        if is_configured_once(&wanted.library) {
            let entry = applied(&name, plugin, last_applied);
            let is_current = !last_applied.contradicts(&entry) && !last_applied.was_refused(&entry);
            // A desired configuration is never empty, so the empty one stands for any other.
            last_applied
                .assume(permanent_config_entry(&wanted.library, if is_current { &plugin.configs } else { &[] }));
        }
    }
}

/// Records what the responses to a change reveal about a store plugin: that a new instance has opened nothing yet, that
/// it cannot store, or that a reload allows another `config`. `refusal` is the rejected step with its result code.
pub(crate) fn record_store_change(
    change: &Change,
    refusal: Option<(&Step, i32)>,
    last_applied: &mut LastApplied,
    version: LdmsVersion,
) {
    let Subject::Plugin(name) = &change.subject else { return };
    if change.is_withheld() {
        return;
    }
    let load = change.steps.iter().find(|step| step.command.verb == Verb::Load);
    let loaded = load.and_then(|step| step.command.get(Attribute::Plugin));
    let was_loaded = refusal.is_none_or(|(step, _)| step.command.verb == Verb::Config);
    if let Some(library) = loaded
        && was_loaded
        && PluginLibrary::named(library).can(PluginProperty::Reload, version)
    {
        destinations::forget(library, last_applied);
    }
    // A store also refuses the repetition of a `config` that it has accepted, so only a new instance shows anything.
    if refusal.is_some_and(|(step, _)| step.precedes_policies) {
        if loaded.is_some() {
            last_applied.enter(unconfigured_entry(name));
        }
    } else if was_loaded {
        last_applied.forget(|key| matches!(key, AppliedKey::Unconfigured(other) if other == name.as_str()));
    }
    // EINVAL is also the response if an earlier instance holds the configuration.
    let has_read_config = refusal.is_some_and(|(step, code)| step.command.verb == Verb::Config && code != EINVAL);
    if has_read_config && loaded.is_some_and(is_configured_once) {
        last_applied.enter(reloadable_entry(name));
    }
}

/// Returns whether an instance may be unloaded only after a policy has used it. A plugin that is
/// [`PluginProperty::ConfiguredOnce`] is unloaded only if none has.
pub(super) fn needs_placeholder(library: &str, version: LdmsVersion) -> bool {
    version != LdmsVersion::V44 && !is_configured_once(library)
}

/// What can be done for a plugin that is [`PluginProperty::ConfiguredOnce`], if the usual steps do not apply.
pub(super) enum Restriction {
    /// The library has its configuration. An instance may be loaded, but not configured.
    LoadOnly,
    /// The plugin has rejected its configuration, and must be reloaded for another attempt.
    Reload,
    /// Only a restart of ldmsd helps. The text is the message for the operator.
    Withhold(&'static str),
}

/// Returns the restriction on a plugin instance, if any. `entry` is the instance's record once it is configured.
pub(super) fn restriction(
    instance: &Name,
    library: &str,
    entry: &AppliedEntry,
    last_applied: &LastApplied,
    version: LdmsVersion,
) -> Option<Restriction> {
    if !is_configured_once(library) {
        return None;
    }
    if has_permanent_config(library, last_applied) {
        return Some(Restriction::LoadOnly);
    }
    if !last_applied.was_refused(entry) {
        return None;
    }
    let can_reload = version == LdmsVersion::V44 || last_applied.remembers(&reloadable_entry(instance));
    Some(if can_reload { Restriction::Reload } else { Restriction::Withhold(CONFIG_IS_FINAL) })
}

/// Returns whether a change would add a policy before its plugin has accepted a configuration that it needs. Such a
/// policy would crash ldmsd, lose its rows unnoticed, or send them with default settings, for example without TLS.
pub(crate) fn is_premature_policy(
    change: &Change,
    config: &DaemonConfig,
    observed: &Observation,
    last_applied: &LastApplied,
    numbering: Numbering,
) -> bool {
    let Subject::StoragePolicy(policy) = &change.subject else { return false };
    let Some(wanted) = config.policies.get(policy) else { return false };
    let name = instance_name(&wanted.instance, &wanted.library, numbering);
    let plugin = Subject::Plugin(name.clone());
    if PluginLibrary::named(&wanted.library).has(PluginProperty::NeedsConfig) {
        !has_permanent_config(&wanted.library, last_applied) && !last_applied.is_active(&plugin)
    } else {
        has_rejected_main_config(&name, last_applied)
            || may_be_half_configured(
                &wanted.instance,
                config,
                observed,
                last_applied,
                observed.ldms_version(numbering),
            )
    }
}

/// Returns the store plugins that keep a configuration other than the desired one until ldmsd restarts.
pub(crate) fn stores_needing_restart<'c>(
    config: &'c DaemonConfig,
    last_applied: &LastApplied,
) -> impl Iterator<Item = &'c Name> {
    let plugins = config.plugins.iter().filter(|(_, wanted)| is_configured_once(&wanted.plugin));
    plugins
        .filter(|(_, wanted)| last_applied.contradicts(&permanent_config_entry(&wanted.plugin, &wanted.configs)))
        .map(|(name, _)| name)
}
