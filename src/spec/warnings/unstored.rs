//! Plugins whose metric sets nobody stores, where others of the same daemons are stored: a new one is soon forgotten there.

use super::data::Data;
use crate::cluster::{Cluster, Relations, StoragePolicy};
use crate::notation::hostlist;
use crate::spec::diagnostic::Report;
use crate::spec::places::Part;

pub(super) fn check(cluster: &Cluster, relations: &Relations, data: &Data, report: &Report) {
    // A schema that no plugin makes is probably mistyped, and told already.
    let is_sound = |policy: &StoragePolicy| policy.schema.as_ref().is_none_or(|name| data.schemas.contains(name));
    for (entry, samplers) in &cluster.samplers {
        for schema in samplers.unstored(cluster, relations, is_sound) {
            let message = format!("schema `{schema}` from `{}` is not stored", hostlist::fold(&samplers.daemons));
            let help = format!("to keep this data, add a store with `schema: {schema}` to `stores`");
            report.warn_of(&Part::Samplers(entry.clone()), message, help);
        }
    }
}
