//! Finds the schemas of a sampler group that are not stored, although the group's data reaches a storage policy.

use std::collections::{BTreeMap, HashSet};

use super::{AggregatorGroup, Cluster, Relations, SamplerGroup, StoragePolicy};
use crate::util::regex::Pattern;
use crate::util::{HasVariable, Name};

/// The schemas that each group with a storage policy stores.
pub(crate) struct StoredSchemas<'c> {
    cluster: &'c Cluster,
    relations: &'c Relations,
    /// `None` if a group may store any schema.
    groups: BTreeMap<&'c Name, Option<(HashSet<&'c str>, Pattern)>>,
}

impl<'c> StoredSchemas<'c> {
    /// A policy that `is_valid` rejects counts as one for all schemas.
    pub(crate) fn of(
        cluster: &'c Cluster,
        relations: &'c Relations,
        is_valid: impl Fn(&StoragePolicy) -> bool,
    ) -> StoredSchemas<'c> {
        let schemas_of = |group: &'c AggregatorGroup| {
            let (mut exact, mut expressions) = (HashSet::new(), Vec::new());
            for policy in group.stores.values() {
                let text = policy.schema.as_deref().or(policy.regex.as_deref());
                let text = text.filter(|text| is_valid(policy) && !text.has_variable())?;
                if policy.schema.is_some() { _ = exact.insert(text) } else { expressions.push(text) }
            }
            Some((exact, Pattern::any_of(expressions)?))
        };
        let storing = cluster.groups.iter().filter(|(_, group)| !group.stores.is_empty());
        StoredSchemas { cluster, relations, groups: storing.map(|(name, group)| (name, schemas_of(group))).collect() }
    }

    /// Returns the schemas that no policy stores. The result is empty if the samplers' data reaches no policy.
    pub(crate) fn missing_for(&self, samplers: &SamplerGroup) -> Vec<&'c str> {
        let collecting = samplers.daemons.first().and_then(|daemon| self.relations.groups_above(daemon).next());
        let reached = self.relations.with_downstream_groups(collecting);
        let storing: Vec<_> = reached.into_iter().filter_map(|name| self.groups.get(name)).collect();
        let is_stored = |schema: &str| {
            let has = |(exact, pattern): &(HashSet<&str>, Pattern)| exact.contains(schema) || pattern.is_match(schema);
            storing.is_empty() || storing.iter().any(|schemas| schemas.as_ref().is_none_or(has))
        };
        let plugins = samplers.plugins.iter().filter_map(|key| self.cluster.plugins.get(key));
        plugins.filter_map(|plugin| plugin.schema()).filter(|schema| !is_stored(schema)).collect()
    }
}
