//! Warns about schemas that are not stored although their samplers' data reaches a store. The store for a new plugin is
//! easy to forget.

use super::data::SampledData;
use crate::config::model::{Cluster, Relations, StoragePolicy, StoredSchemas};
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::places::ClusterPart;
use crate::util::hostlist;

pub(super) fn check(cluster: &Cluster, relations: &Relations, data: &SampledData, report: &Report) {
    // A schema that no plugin produces is probably a typo, and has its own warning.
    let is_valid = |policy: &StoragePolicy| policy.schema.as_ref().is_none_or(|name| data.schemas.contains(name));
    let stored = StoredSchemas::of(cluster, relations, is_valid);
    for (entry, samplers) in &cluster.samplers {
        for schema in stored.missing_for(samplers) {
            let message = format!("schema `{schema}` from `{}` is not stored", hostlist::fold(&samplers.daemons));
            let help = format!("to keep this data, add a store with `schema: {schema}` to `stores`");
            report.warn_at(&ClusterPart::Samplers(entry.clone()), message, help);
        }
    }
}
