//! Which metric sets arrive on an aggregator and make no rows in its stores.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use super::collection::{Arrived, Cause, Level, Missing, StoreFault, arrivals};
use super::copies::{Row, selection};
use super::{SetCopies, SetCopy};
use crate::cluster::StoragePolicy;
use crate::ldmsd::status::StoredSet;
use crate::notation::Name;

/// The metric sets that a level lacks or does not store, and those that it has.
pub fn find_missing_sets(level: &Level<'_>) -> (Vec<Missing>, BTreeMap<Arc<str>, Arrived>) {
    let (mut missing, arrived) = arrivals(level);
    for (aggregator, copies) in &level.aggregators {
        for policy in level.group.stores.values() {
            missing.extend(not_stored(level, (aggregator, copies), policy, &arrived));
        }
    }
    (missing, arrived)
}

/// The metric sets that a storage policy is for and does not store, though new samples of them arrive.
fn not_stored(
    level: &Level<'_>,
    (aggregator, copies): (&Name, &SetCopies),
    policy: &StoragePolicy,
    arrived: &BTreeMap<Arc<str>, Arrived>,
) -> Vec<Missing> {
    let missing = |set: &Arc<str>, copy: &SetCopy, fault: StoreFault| {
        let sampler = arrived.get(set)?.sampler.clone();
        let by = if fault <= StoreFault::Refuses { &policy.plugin } else { &policy.name };
        let cause = Cause::NotStored { aggregator: aggregator.clone(), by: by.clone(), fault };
        Some(Missing { policy: Some(policy.name.clone()), ..level.missing(cause, set, copy, sampler) })
    };
    let newest = |set: &Arc<str>| copies.newest(set);
    if let Some(rows) = copies.rows.get(&policy.name) {
        let schemas = |is_one: &dyn Fn(&Row) -> bool| -> HashSet<&str> {
            rows.iter().filter(|(_, row)| is_one(row)).filter_map(|(set, _)| Some(&*newest(set)?.schema)).collect()
        };
        let stored = schemas(&|row| !row.is_missed() && row.stored.is_some_and(|stored| stored.samples > 0));
        let dropped = schemas(&|row| row.stored.is_some_and(|stored| stored.is_dropped));
        let mut bare = level.group.stores.values().filter(|policy| policy.decomposition.is_none());
        let has_bare_lists = bare.any(|policy| policy.schema.as_deref().is_some_and(level.has_lists));
        let told = rows.iter().filter_map(|(set, row)| {
            let copy = newest(set)?;
            let fault = match row.stored {
                _ if dropped.contains(&*copy.schema) && (level.has_lists)(&copy.schema) => StoreFault::Lists,
                _ if !row.is_missed() => return None,
                Some(StoredSet { samples: 1.., .. }) if has_bare_lists => StoreFault::HangsOnList,
                Some(StoredSet { samples: 1.., .. }) => StoreFault::Hangs,
                Some(StoredSet { is_decomposed: true, .. }) => StoreFault::NoRows,
                None if stored.contains(&*copy.schema) => StoreFault::OtherMetrics,
                None if !policy.metrics.is_empty() => StoreFault::NoSuchMetric,
                _ => StoreFault::Refuses,
            };
            missing(set, copy, fault)
        });
        let mut told: Vec<Missing> = told.collect();
        told.sort_by(|one, other| one.set.cmp(&other.set));
        if copies.has_rows_by_set || !told.is_empty() {
            return told;
        }
    }
    // Nothing tells it of each set. But a policy without decomposition stores only those with the metrics of the first.
    if policy.decomposition.is_some() {
        return Vec::new();
    }
    let is_for = selection(policy.schema.as_deref(), policy.regex.as_deref(), &policy.producers);
    let mut kinds: BTreeMap<u64, Vec<(&Arc<str>, &SetCopy)>> = BTreeMap::new();
    for (set, copy) in copies.all().filter(|(_, copy)| copy.is_ready && is_for(&copy.schema, &copy.producer)) {
        let kind = arrived.get(set).and_then(|arrived| (level.metrics_of)(&arrived.sampler, set));
        kind.into_iter().for_each(|kind| kinds.entry(kind).or_default().push((set, copy)));
    }
    let most = kinds.iter().max_by_key(|(_, sets)| sets.len()).map(|(kind, _)| *kind);
    let others = kinds.into_iter().filter(|(kind, _)| Some(*kind) != most).flat_map(|(_, sets)| sets);
    others.filter_map(|(set, copy)| missing(set, copy, StoreFault::OneKind)).collect()
}

/// Whether a storage policy is for a schema. Only the daemon knows the values of variables.
pub fn schemas_of(policy: &StoragePolicy) -> impl Fn(&str) -> bool {
    let is_for = selection(policy.schema.as_deref(), policy.regex.as_deref(), &[]);
    move |schema| is_for(schema, "")
}
