//! Finds the storage policies that store the same rows as another. A group can have thousands of policies.

use std::collections::BTreeMap;

use crate::config::model::{Cluster, Plugin, Relations, StoragePolicy};
use crate::util::Name;
use crate::util::regex::matches_any;

/// The container, the library and the directory.
type Destination<'c> = (Option<&'c str>, &'c str, Option<&'c str>);

/// Policies with their plugins, by schema. Those with a `regex` have none.
type BySchema<'c> = BTreeMap<Option<&'c str>, Vec<(&'c StoragePolicy, &'c Plugin)>>;

/// The policies with which those of one group can overlap.
pub(super) struct OtherPolicies<'c> {
    own: BTreeMap<Destination<'c>, BySchema<'c>>,
    /// For each schema, the first policy of an upstream group, and that group.
    upstream: BTreeMap<&'c str, (&'c Name, &'c StoragePolicy)>,
}

impl<'c> OtherPolicies<'c> {
    pub(super) fn of(cluster: &'c Cluster, relations: &'c Relations, group: &'c Name) -> OtherPolicies<'c> {
        let mut others = OtherPolicies { own: BTreeMap::new(), upstream: BTreeMap::new() };
        for policy in cluster.groups[group].stores.values() {
            let Some(plugin) = cluster.plugins.get(&policy.plugin) else { continue };
            let by_schema = others.own.entry(destination_of(policy, plugin)).or_default();
            by_schema.entry(policy.schema.as_deref()).or_default().push((policy, plugin));
        }
        for name in relations.all_upstream_groups(group) {
            for policy in cluster.groups.get(name).into_iter().flat_map(|group| group.stores.values()) {
                let Some(schema) = &policy.schema else { continue };
                others.upstream.entry(schema).or_insert((name, policy));
            }
        }
        others
    }

    /// Returns the first policy of the group that writes the same rows to the same place, if it precedes this one.
    pub(super) fn with_same_container(&self, policy: &'c StoragePolicy, plugin: &'c Plugin) -> Option<&'c Name> {
        let by_schema = self.own.get(&destination_of(policy, plugin))?;
        let lists: Vec<_> = match policy.schema.as_deref() {
            None => by_schema.values().collect(),
            schema => [schema, None].iter().filter_map(|key| by_schema.get(key)).collect(),
        };
        let has_directory = plugin.data_path().is_some();
        let has_same_rows = |(other, its_plugin): &&(&StoragePolicy, &Plugin)| {
            (other.producers == policy.producers || other.producers.is_empty() || policy.producers.is_empty())
                && other.decomposition == policy.decomposition
                && (has_directory || its_plugin.config == plugin.config)
                && have_common_schema(policy, other)
        };
        let earlier = lists.into_iter().map(|list| list.iter().take_while(|(other, _)| other.name < policy.name));
        earlier.filter_map(|mut list| list.find(has_same_rows)).map(|(other, _)| &other.name).min()
    }

    /// Returns an upstream group that stores a schema, and its policy.
    pub(super) fn upstream_with(&self, schema: &str) -> Option<(&'c Name, &'c StoragePolicy)> {
        self.upstream.get(schema).copied()
    }
}

fn destination_of<'c>(policy: &'c StoragePolicy, plugin: &'c Plugin) -> Destination<'c> {
    (policy.container.as_deref(), &plugin.plugin, plugin.data_path())
}

fn have_common_schema(left: &StoragePolicy, right: &StoragePolicy) -> bool {
    match (&left.schema, &left.regex, &right.schema, &right.regex) {
        (Some(left), _, Some(right), _) | (_, Some(left), _, Some(right)) => left == right,
        (Some(schema), _, _, Some(regex)) | (_, Some(regex), Some(schema), _) => matches_any(regex, [schema]),
        _ => false,
    }
}
