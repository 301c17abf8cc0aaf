//! Finds the storage policies and sampler plugins that maestro did not create, and that double the rows of its own.
//!
//! They remain when a cluster is taken over with other names than it was started with.

use std::collections::BTreeSet;

use super::config::{DaemonConfig, PluginWanted, PolicyWanted};
use super::inventory::instance_name;
use crate::config::model::PolicyFilter;
use crate::ldmsd::observation::{ObservedPlugin, ObservedPolicy, PublishedSet};
use crate::ldmsd::{Numbering, Observation};
use crate::util::{Name, NameSet};

/// Returns the running policies that store a metric set in the same way as a configured one. `is_refused` takes the
/// name of a configured policy.
pub(crate) fn duplicate_policies(
    config: &DaemonConfig,
    observed: &Observation,
    is_refused: impl Fn(&Name) -> bool,
) -> NameSet {
    let wanted = || config.policies.iter().filter(|(name, _)| !is_refused(name)).map(|(_, wanted)| wanted);
    let is_unmanaged = |found: &&ObservedPolicy| {
        found.running && !config.policies.contains_key(&found.name) && !config.to_prune.policies.contains(&found.name)
    };
    let unmanaged = observed.policies.values().filter(is_unmanaged);
    unmanaged
        .filter(|found| wanted().any(|wanted| stores_the_same(config, wanted, found, observed)))
        .map(|found| found.name.clone())
        .collect()
}

fn stores_the_same(
    config: &DaemonConfig,
    wanted: &PolicyWanted,
    found: &ObservedPolicy,
    observed: &Observation,
) -> bool {
    let expanded = |text: &Option<String>| Some(config.value_of(text.as_deref()?)?.into_owned());
    let policy = &wanted.policy;
    let schema = expanded(&policy.schema);
    if wanted.library != found.plugin
        || schema.as_ref().zip(found.schema.as_ref()).is_some_and(|(wanted, found)| wanted != found)
        || expanded(&policy.container) != found.container
        || expanded(&policy.decomposition) != found.decomposition
    {
        return false;
    }
    let filters = [
        PolicyFilter::new(schema.as_deref(), expanded(&policy.regex).as_deref(), &policy.producers),
        PolicyFilter::new(found.schema.as_deref(), found.regex.as_deref(), &found.producers),
    ];
    observed.offered_sets().any(|(producer, set)| filters.iter().all(|filter| filter.matches(&set.schema, producer)))
}

/// Returns the started plugins that sample the same schema with the same library as a configured one that is not
/// `refused`. Also returns whether each can be unloaded safely.
pub(crate) fn duplicate_plugins(
    config: &DaemonConfig,
    observed: &Observation,
    numbering: Numbering,
    refused: &BTreeSet<Name>,
) -> Vec<(Name, bool)> {
    let wanted = || {
        let all = config.plugins.iter();
        all.map(|(instance, wanted)| (instance_name(instance, &wanted.plugin, numbering), wanted))
    };
    let mut duplicates = Vec::new();
    for found in observed.plugins.values() {
        let is_managed = wanted().any(|(name, _)| name == found.name)
            || config.to_prune.plugins.iter().any(|old| old.instance == found.name);
        let is_started = found.sets.iter().any(|set| set.hint.is_some());
        let Some(library) = found.plugin.as_deref().filter(|_| is_started && !is_managed) else { continue };
        let doubles = |(name, wanted): (Name, &PluginWanted)| {
            wanted.plugin == library
                && !refused.contains(&name)
                && samples_the_same(wanted, observed.plugins.get(&name), found, observed)
        };
        if wanted().any(doubles) {
            let sets: Vec<&str> = found.sets.iter().map(|set| set.instance.as_str()).collect();
            duplicates.push((found.name.clone(), config.can_reload(library, &sets, observed.ldms_version(numbering))));
        }
    }
    duplicates
}

/// Compares the sets of two instances of one library. Before `own` is loaded, only its schema is known.
fn samples_the_same(
    wanted: &PluginWanted,
    own: Option<&ObservedPlugin>,
    found: &ObservedPlugin,
    observed: &Observation,
) -> bool {
    sets_of(found, observed).any(|set| match own {
        Some(own) => sets_of(own, observed).any(|own| (&own.schema, own.metrics) == (&set.schema, set.metrics)),
        None => wanted.option_values("schema").next().unwrap_or(&wanted.plugin) == set.schema,
    })
}

fn sets_of<'o>(plugin: &'o ObservedPlugin, observed: &'o Observation) -> impl Iterator<Item = &'o PublishedSet> {
    plugin.sets.iter().filter_map(|set| observed.published.get(&set.instance))
}
