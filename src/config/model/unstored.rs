//! Finds the schemas of a sampler group that are not stored, although the group's data reaches a storage policy.

use super::{Cluster, Relations, SamplerGroup, StoragePolicy};
use crate::util::HasVariable;
use crate::util::regex::matches_any;

impl SamplerGroup {
    /// Returns the schemas that no policy stores. The result is empty if the group's data reaches no policy, or if
    /// `is_valid` rejects any policy that the data reaches.
    pub(crate) fn unstored<'c>(
        &self,
        cluster: &'c Cluster,
        relations: &Relations,
        is_valid: impl Fn(&StoragePolicy) -> bool,
    ) -> Vec<&'c str> {
        let collecting = self.daemons.first().and_then(|daemon| relations.groups_above(daemon).next());
        let Some(collecting) = collecting else { return Vec::new() };
        let reached =
            relations.with_downstream_groups([collecting]).into_iter().filter_map(|name| cluster.groups.get(name));
        let policies: Vec<&StoragePolicy> = reached.flat_map(|group| group.stores.values()).collect();
        if policies.is_empty() || !policies.iter().all(|policy| is_valid(policy)) {
            return Vec::new();
        }
        let is_stored = |schema: &str| {
            policies.iter().any(|policy| match &policy.schema {
                Some(stored) => stored == schema || stored.has_variable(),
                None => policy.regex.as_ref().is_none_or(|regex| matches_any(regex, [schema])),
            })
        };
        let plugins = self.plugins.iter().filter_map(|key| cluster.plugins.get(key));
        plugins.filter_map(|plugin| plugin.schema()).filter(|schema| !is_stored(schema)).collect()
    }
}
