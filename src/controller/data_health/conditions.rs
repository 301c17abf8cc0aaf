//! Turns missing metric sets into conditions, with one condition per cause.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::{Cause, Missing, StoreFault};
use crate::controller::facts::copies::SetCopies;
use crate::controller::sampling::SamplingFault;
use crate::ldmsd::status::SetAccess;
use crate::report::Condition;
use crate::report::catalog::metric_sets::{
    AffectedSets, SetMemoryFull, SetNameConflict, SetsNotDelivered, SetsNotPermitted, SetsNotPulled, SetsNotReady,
    SetsStale,
};
use crate::report::catalog::plugins::{
    PluginBlocked, PluginHung, PluginIdle, PluginNoSamples, PluginStopped, UnmanagedPluginStopped,
};
use crate::report::catalog::storage::{
    DecompositionNoRows, DecompositionRequired, MetricDifference, NotWriting, RowsNotWritten, SchemaMismatch,
    StoreColumnsChanged, StoreMetricMissing, StoreNotSending, StoreNotWriting, StoreSite, StoreStalled,
};
use crate::util::{Name, NameSet};

/// Metric sets that are missing for the same cause.
#[derive(Debug)]
pub(crate) struct MissingSets {
    pub condition: Condition,
    pub sets: Vec<Missing>,
}

/// Groups missing sets by cause, and describes each cause. `group` should have the sets, and `aggregators` lists its
/// members with the sets that they hold.
pub(crate) fn group_by_cause(
    group: &Name,
    missing: Vec<Missing>,
    aggregators: &[(&Name, &SetCopies)],
) -> Vec<MissingSets> {
    let mut sets_by_cause: BTreeMap<Cause, Vec<Missing>> = BTreeMap::new();
    for set in missing {
        sets_by_cause.entry(set.cause.clone()).or_default().push(set);
    }
    sets_by_cause.into_iter().map(|(cause, sets)| summarize(group.clone(), cause, sets, aggregators)).collect()
}

fn summarize(group: Name, cause: Cause, mut missing: Vec<Missing>, aggregators: &[(&Name, &SetCopies)]) -> MissingSets {
    let mut sets = affected(&missing);
    let condition = match cause {
        Cause::SameName => {
            let name = missing.first().map_or_default(|missing| missing.set.to_string());
            // One set of each name does arrive, so only the repetitions of a name are missing.
            let mut seen_names = BTreeSet::new();
            missing.retain(|missing| !seen_names.insert(Arc::clone(&missing.set)));
            sets.lost = count_distinct(&missing);
            SetNameConflict { group, name, sets }.into()
        }
        Cause::NotPermitted { access: SetAccess { uid, gid, mode } } => {
            SetsNotPermitted { group, sets, uid, gid, mode }.into()
        }
        Cause::NotFetched { policy } => SetsNotPulled { group, policy, sets }.into(),
        Cause::NoMemory { aggregator } => {
            let copies = aggregators.iter().find(|(name, _)| **name == aggregator).map(|(_, copies)| *copies);
            full_memory(group, aggregator, copies, sets, missing.iter().map(|missing| missing.size_bytes).sum())
        }
        Cause::NotReady { aggregator } => SetsNotReady { group, aggregator, sets }.into(),
        Cause::NotFresh { aggregator } => SetsStale { group, aggregator, sets }.into(),
        Cause::NotDelivered { aggregator, is_selected } => {
            SetsNotDelivered { group, aggregator, is_selected, sets }.into()
        }
        Cause::Plugin { plugin, fault } => sampling_fault(fault, plugin, sets.samplers, sets.lost, None),
        Cause::NotSampled { plugin } => {
            UnmanagedPluginStopped { group, plugin, samplers: sets.samplers, lost_sets: sets.lost }.into()
        }
        Cause::NotStored { aggregator, by, fault } => store_fault(
            fault,
            StoreSite { group, aggregator, store: by },
            sets,
            missing.iter().find_map(|set| set.difference.clone()),
        ),
    };
    MissingSets { condition, sets: missing }
}

fn affected(sets: &[Missing]) -> AffectedSets {
    let with_schema = sets.iter().filter(|missing| !missing.schema.is_empty());
    AffectedSets {
        listed: sets.len(),
        lost: count_distinct(sets),
        schemas: with_schema.map(|missing| Name::from(&*missing.schema)).collect(),
        samplers: sets.iter().map(|missing| missing.sampler.clone()).collect(),
        policies: sets.iter().filter_map(|missing| missing.policy.clone()).collect(),
    }
}

/// Counts the sets without duplicates. A set is listed once for each storage policy that misses it.
fn count_distinct(sets: &[Missing]) -> usize {
    sets.iter().map(|missing| (&missing.set, &missing.sampler)).collect::<BTreeSet<_>>().len()
}

/// Describes an aggregator without free memory, and extrapolates how much memory all offered sets would need.
/// `missing_bytes` is the total size of those missing sets whose size is known.
fn full_memory(
    group: Name,
    aggregator: Name,
    copies: Option<&SetCopies>,
    sets: AffectedSets,
    missing_bytes: u64,
) -> Condition {
    let offered = copies.map_or(0, |copies| copies.sets.len());
    let memory = copies.and_then(|copies| copies.memory).unwrap_or_default();
    let used_kb = memory.used_kb;
    let needed_kb = (used_kb * offered as f64 / memory.sets.max(1) as f64).max(used_kb + missing_bytes as f64 / 1024.0);
    SetMemoryFull { group, aggregator, sets, offered, total_kb: memory.total_kb, needed_kb }.into()
}

pub(crate) fn sampling_fault(
    fault: SamplingFault,
    plugin: Name,
    samplers: NameSet,
    lost_sets: usize,
    rejection: Option<Name>,
) -> Condition {
    match fault {
        SamplingFault::Stopped => PluginStopped { plugin, samplers, lost_sets }.into(),
        SamplingFault::Hung => PluginHung { plugin, samplers, lost_sets }.into(),
        SamplingFault::Blocked => PluginBlocked { plugin, samplers, lost_sets }.into(),
        SamplingFault::Silent | SamplingFault::Unproven => {
            PluginNoSamples { plugin, samplers, lost_sets, is_periodic: fault == SamplingFault::Silent }.into()
        }
        SamplingFault::Absent => PluginIdle { plugin, samplers, rejection }.into(),
    }
}

fn store_fault(
    fault: StoreFault,
    site: StoreSite,
    sets: AffectedSets,
    difference: Option<MetricDifference>,
) -> Condition {
    match fault {
        StoreFault::Hangs => StoreStalled { site, sets, has_lists: false }.into(),
        StoreFault::HangsOnList => StoreStalled { site, sets, has_lists: true }.into(),
        StoreFault::Refuses => StoreNotWriting { site, sets, reason: NotWriting::Unknown }.into(),
        StoreFault::Locked => StoreNotWriting { site, sets, reason: NotWriting::MayBeLocked }.into(),
        StoreFault::LacksKey(key) => StoreNotWriting { site, sets, reason: NotWriting::LacksKey(key) }.into(),
        StoreFault::NotSent => StoreNotSending { site, sets }.into(),
        StoreFault::Unwritten => RowsNotWritten { site, sets }.into(),
        StoreFault::OtherColumns => StoreColumnsChanged { site, sets }.into(),
        StoreFault::OtherMetrics => SchemaMismatch { site, sets, difference, is_confirmed: true }.into(),
        StoreFault::PredictedOtherMetrics => SchemaMismatch { site, sets, difference, is_confirmed: false }.into(),
        StoreFault::NoSuchMetric => StoreMetricMissing { site, sets, difference }.into(),
        StoreFault::NoRows => DecompositionNoRows { site, sets, difference }.into(),
        StoreFault::Lists => DecompositionRequired { site, sets }.into(),
    }
}
