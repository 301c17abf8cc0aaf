//! Holds the table against the behavior that was measured on real daemons.

use super::*;
use crate::simulation::plugin_facts::{PluginFacts, Trial, TrialResult};

/// Returns each claim of the table about a plugin that its measurements contradict.
fn contradictions(facts: &PluginFacts, version: LdmsVersion) -> Vec<String> {
    use PluginProperty::*;
    let library = PluginLibrary::named(&facts.library);
    let can = |ability| library.can(ability, version);
    let has = |property| library.has_on(version, property);
    let works = |trial| facts.result(trial).map(|result| result == TrialResult::Works);
    let is_fatal = |trial| facts.result(trial).map(|result| result == TrialResult::Fatal);
    let needs_schema = library.properties(version).any(|property| matches!(property, NeedsSchema(_)));
    // The trials cannot see the rows that go to a server, but a store that cannot take rows crashes 4.4.
    let decomposes = match facts.result(Trial::StoreDecomposed) {
        Some(TrialResult::NoEffect) if version == LdmsVersion::V45 && facts.reaches_out => None,
        Some(TrialResult::NoEffect) => Some(facts.reaches_out),
        other => other.map(|result| result == TrialResult::Works),
    };
    let crashes_unused =
        [Trial::UnloadUnconfigured, Trial::Unload].into_iter().any(|trial| is_fatal(trial) == Some(true));
    // Some of these crashes are races, so a trial that was survived does not refute the property.
    let needs_use = (crashes_unused && can(Reload)).then_some(true);
    // A sampler that took no sample has not reached every state that can break a reload.
    let reloads = works(Trial::Reload).filter(|reloads| !reloads || works(Trial::Sample) != Some(false));
    // Such a store must be unloaded before its policy returns, and its library must then be gone.
    let may_reopen = is_fatal(Trial::ReplacePolicy) == Some(true) && (crashes_unused || version != LdmsVersion::V44);
    let reloads = reloads.map(|reloads| reloads && !may_reopen);
    let claims = [
        ("exists", library.is_standard(), Some(true)),
        ("is a store", library.role() == PluginRole::Store, Some(facts.takes_policies())),
        ("creates metric sets", !library.stores(), works(Trial::Sample).filter(|works| *works)),
        ("reloads", can(Reload), reloads),
        ("loads twice", can(LoadTwice), works(Trial::LoadTwice)),
        ("can be renamed", can(Rename), works(Trial::Rename)),
        ("takes a decomposition", can(Decompose), decomposes),
        ("crashes on config", has(CrashesOnConfig), is_fatal(Trial::Config)),
        (
            "tolerates a second config",
            has(ToleratesSecondConfig),
            is_fatal(Trial::ConfigTwice).filter(|it| *it).map(|_| false),
        ),
        ("hangs after a refusal", has(HangsAfterRefusal), is_fatal(Trial::ConfigAfterRefusal)),
        ("must be used before term", has(UnloadNeedsUse), needs_use),
        ("needs a schema", needs_schema, is_fatal(Trial::Store)),
        ("crashes on flush", has(CrashesOnFlush) || needs_schema, is_fatal(Trial::StoreWithFlush)),
        ("needs config", has(NeedsConfig), is_fatal(Trial::StoreUnconfigured)),
        ("crashes on reopening", has(CrashesOnReopen), is_fatal(Trial::ReplacePolicy)),
    ];
    let wrong =
        claims.into_iter().filter(|(_, claimed, measured)| measured.is_some_and(|measured| measured != *claimed));
    let mut found: Vec<String> = wrong.map(|(claim, claimed, _)| format!("{claim}: {claimed}")).collect();
    for (key, _) in facts.without.iter().filter(|(_, result)| **result == TrialResult::Fatal) {
        if !library
            .properties(version)
            .any(|property| matches!(property, CrashesWithout { option, .. } if option == key))
        {
            found.push(format!("survives without `{key}`"));
        }
    }
    // maestro supplies the two options that name the metric set.
    let is_required =
        |key: &&String| facts.without[*key] != TrialResult::Fatal && *key != "producer" && *key != "instance";
    let required = library.required_options().iter().filter_map(|options| options.split('|').next());
    if facts.works(Trial::Config) && !required.eq(facts.without.keys().filter(is_required)) {
        found.push(format!("requires {:?}", library.required_options()));
    }
    found
}

#[test]
fn table_agrees_with_the_measured_facts() {
    let mut wrong = Vec::new();
    for version in LdmsVersion::ALL {
        assert!(PluginFacts::all(version).len() > 60, "{version:?}");
        for facts in PluginFacts::all(version) {
            let found = contradictions(facts, version).into_iter();
            wrong.extend(found.map(|claim| format!("{} on {version:?}, {claim}", facts.library)));
        }
    }
    assert!(wrong.is_empty(), "the measurements contradict the table: {wrong:#?}");
}

#[test]
fn every_entry_is_found_by_its_name() {
    assert!(LIBRARIES.is_sorted_by(|left, right| left.name < right.name));
}

#[test]
fn plugin_of_a_site_is_trusted() {
    let own = PluginLibrary::named("site_power");
    for ability in
        [PluginProperty::Reload, PluginProperty::LoadTwice, PluginProperty::Rename, PluginProperty::Decompose]
    {
        assert!(own.can(ability, LdmsVersion::V45), "{ability:?}");
    }
    let roles =
        ["site_power", "lustre_quota", "site_writer", "store_site"].map(|name| PluginLibrary::named(name).role());
    assert_eq!(roles, [PluginRole::Periodic, PluginRole::EventDriven, PluginRole::Consumer, PluginRole::Store]);
}
