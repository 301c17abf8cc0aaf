//! Remembers the columns of containers that keep them permanently, and finds the metric sets that no longer fit.
//!
//! Such a store drops a set that has more metrics, and writes the values of a set that has fewer into the wrong
//! columns. ldmsd reports neither. maestro cannot read the container, so it assumes that the columns are those of the
//! sets that it first saw the policy accept.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use super::{Arrived, Intake, Level};
use crate::config::model::{PolicyFilter, StoragePolicy};
use crate::controller::facts::copies::{Columns, SetCopies, SetCopy, digest_of_names};
use crate::desired::Suffix;
use crate::ldmsd::PluginProperty;
use crate::util::Name;

/// The most tables to remember besides the configured ones. A rollback can bring such a table back.
const MAX_UNCONFIGURED_TABLES: usize = 256;

/// Returns the columns that an aggregator's tables have now: the recorded ones, and those of new tables. A table whose
/// policy may have accepted different sets is left out, because it is unknown which set came first.
pub(crate) fn current_columns(
    level: &Level<'_>,
    aggregator: &Name,
    copies: &SetCopies,
    arrived: &BTreeMap<Arc<str>, Arrived>,
    intakes: &[Intake],
) -> Columns {
    let recorded = level.columns.get(aggregator).copied().cloned().unwrap_or_default();
    let columns_of = |policy: &StoragePolicy| {
        let table = fixed_column_table(level, aggregator, policy)?;
        let digest = recorded.get(&table).copied().or_else(|| {
            if !level.demands.contains_key(&(aggregator, &policy.name)) {
                return None;
            }
            let intake =
                intakes.iter().find(|intake| intake.aggregator == *aggregator && intake.policy == policy.name)?;
            let refused = intake.kinds.iter().filter(|kind| kind.acceptance.is_refused());
            let refused: HashSet<&Arc<str>> = refused.flat_map(|kind| &kind.sets).collect();
            let taken = row_digests(level, aggregator, copies, policy, arrived)
                .into_iter()
                .filter(|(set, ..)| !refused.contains(set));
            let mut digests = taken.map(|(_, _, digest)| digest);
            digests.next().filter(|first| digests.all(|digest| digest == *first))
        })?;
        Some((table, digest))
    };
    let mut columns: Columns = level.group.stores.values().filter_map(columns_of).collect();
    let tables = level.group.stores.values().filter_map(|policy| level.cluster.table_of(aggregator, policy));
    let configured: HashSet<String> = tables.collect();
    let is_in_use = |table: &str| {
        let derived =
            table.rsplit_once('/').and_then(|(container, schema)| Some((Suffix::split(container)?.0, schema)));
        configured.contains(table)
            || derived.is_some_and(|(origin, schema)| configured.contains(&format!("{origin}/{schema}")))
    };
    let (in_use, others): (Columns, Columns) = recorded.into_iter().partition(|(table, _)| is_in_use(table));
    columns.extend(in_use);
    if others.len() <= MAX_UNCONFIGURED_TABLES {
        columns.extend(others);
    }
    columns
}

/// Returns the sets of a policy whose metrics differ from the recorded columns of its table.
pub(super) fn mismatched_sets<'c>(
    level: &Level<'_>,
    aggregator: &Name,
    copies: &'c SetCopies,
    policy: &StoragePolicy,
    arrived: &BTreeMap<Arc<str>, Arrived>,
) -> Vec<(&'c Arc<str>, &'c SetCopy)> {
    let recorded = fixed_column_table(level, aggregator, policy)
        .and_then(|table| level.columns.get(aggregator)?.get(&table).copied());
    let Some(recorded) = recorded else { return Vec::new() };
    let sets = row_digests(level, aggregator, copies, policy, arrived).into_iter();
    sets.filter(|(_, _, digest)| *digest != recorded).map(|(set, copy, _)| (set, copy)).collect()
}

/// Names the table of a policy, if that table keeps its columns. A decomposition creates a table for each kind of row.
fn fixed_column_table(level: &Level<'_>, aggregator: &Name, policy: &StoragePolicy) -> Option<String> {
    let plugin = level.cluster.plugins.get(&policy.plugin)?;
    if !plugin.library().has(PluginProperty::KeepsColumns) || policy.decomposition.is_some() {
        return None;
    }
    level.cluster.table_of(aggregator, policy)
}

/// Returns the sets that a policy stores, each with a digest of the columns of its rows, where that is known.
fn row_digests<'c>(
    level: &Level<'_>,
    aggregator: &Name,
    copies: &'c SetCopies,
    policy: &StoragePolicy,
    arrived: &BTreeMap<Arc<str>, Arrived>,
) -> Vec<(&'c Arc<str>, &'c SetCopy, u64)> {
    let selected = (!policy.metrics.is_empty()).then(|| digest_of_names(&policy.metrics));
    let filter = PolicyFilter::new(policy.schema.as_deref(), None, &policy.producers);
    let digest_of = |set: &Arc<str>, schema| {
        selected.or_else(|| Some((level.shape)(&arrived.get(set)?.sampler, set, schema)?.digest))
    };
    let sets = copies.ready_matching(&filter).filter(|(set, _)| !level.has_derived_policy(aggregator, policy, set));
    sets.filter_map(|(set, copy)| Some((set, copy, digest_of(set, &copy.schema)?))).collect()
}
