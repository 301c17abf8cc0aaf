//! Finds the metric sets that arrive on an aggregator but are not stored there.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use super::columns::mismatched_sets;
use super::sender_progress::SenderProgress;
use super::store_progress::StoreProgress;
use super::{Arrived, Cause, Level, Missing, SetCopies, SetCopy, StoreFault};
use crate::config::model::{PolicyFilter, StoragePolicy};
use crate::ldmsd::PluginProperty;
use crate::util::Name;

/// Returns the metric sets that a storage policy of the group matches but does not store, although new samples arrive.
pub(super) fn find_unstored_sets(level: &Level<'_>, arrived: &BTreeMap<Arc<str>, Arrived>) -> Vec<Missing> {
    let mut missing = Vec::new();
    for &(aggregator, copies) in &level.aggregators {
        for policy in level.group.stores.values() {
            missing.extend(PolicyCheck { level, aggregator, copies, policy, arrived }.unstored_sets());
        }
    }
    missing
}

/// Everything that is needed to check one storage policy on one aggregator.
struct PolicyCheck<'a> {
    level: &'a Level<'a>,
    aggregator: &'a Name,
    copies: &'a SetCopies,
    policy: &'a StoragePolicy,
    arrived: &'a BTreeMap<Arc<str>, Arrived>,
}

impl PolicyCheck<'_> {
    /// Returns the sets that the aggregator reports as not stored. Falls back to a prediction if the aggregator does
    /// not report the stored samples of each set.
    fn unstored_sets(&self) -> Vec<Missing> {
        let policy = self.policy;
        let lacking = policy.missing_keys(self.level.cluster.store_library_of(policy)).next();
        let is_stalled = self.copies.senders.get(&policy.name).is_some_and(SenderProgress::is_stalled);
        if let Some(fault) = lacking.map(StoreFault::LacksKey).or(is_stalled.then_some(StoreFault::NotSent)) {
            let filter = PolicyFilter::new(policy.schema.as_deref(), policy.regex.as_deref(), &policy.producers);
            let sets = self.copies.ready_matching(&filter);
            return sets.filter_map(|(set, copy)| self.missing(set, copy, fault)).collect();
        }
        let mismatched = mismatched_sets(self.level, self.aggregator, self.copies, policy, self.arrived);
        if !mismatched.is_empty() {
            let sets = mismatched.into_iter();
            return sets.filter_map(|(set, copy)| self.missing(set, copy, StoreFault::OtherColumns)).collect();
        }
        if let Some(progress) = self.copies.store_progress.get(&self.policy.name) {
            let missing = self.observed_faults(progress);
            if self.copies.reports_progress_per_set || !missing.is_empty() {
                return missing;
            }
        }
        match &policy.decomposition {
            Some(path) => self.sets_without_rules(path),
            None => self.predicted_faults(),
        }
    }

    /// Returns the sets whose digests a decomposition lacks, if maestro could read its file.
    fn sets_without_rules(&self, path: &str) -> Vec<Missing> {
        let path = self.level.cluster.daemons.get(self.aggregator).map(|daemon| daemon.expand(path));
        let Some(digests) = path.and_then(|path| self.level.decompositions.get(&path)) else { return Vec::new() };
        let policy = self.policy;
        let filter = PolicyFilter::new(policy.schema.as_deref(), policy.regex.as_deref(), &policy.producers);
        let digest_of = |set: &Arc<str>| (self.level.metrics_digest)(&self.arrived.get(set)?.sampler, set);
        self.copies
            .ready_matching(&filter)
            .filter(|(set, _)| digest_of(set).is_some_and(|digest| !digests.contains(&digest)))
            .filter_map(|(set, copy)| self.missing(set, copy, StoreFault::NoRows))
            .collect()
    }

    /// Diagnoses the sets of which the policy stores no new samples. The result is sorted by set name.
    fn observed_faults(&self, progress_by_set: &HashMap<Arc<str>, StoreProgress>) -> Vec<Missing> {
        let stored_schemas =
            self.schemas_where(progress_by_set, |progress| !progress.is_stalled() && progress.stored_samples() > 0);
        let dropped_schemas =
            self.schemas_where(progress_by_set, |progress| progress.stored.is_some_and(|stored| stored.is_dropped));
        let (hang, refusal) = if self.level.cluster.store_library_of(self.policy).has(PluginProperty::LocksContainer) {
            (StoreFault::Locked, StoreFault::Locked)
        } else if self.group_stores_undecomposed_lists() {
            (StoreFault::HangsOnList, StoreFault::Refuses)
        } else {
            (StoreFault::Hangs, StoreFault::Refuses)
        };

        let mut missing = Vec::new();
        for (set, progress) in progress_by_set {
            let Some(copy) = self.copies.newest(set) else { continue };
            let schema = &*copy.schema;
            let fault = if dropped_schemas.contains(schema) && (self.level.has_lists)(schema) {
                StoreFault::Lists
            } else if progress.is_stalled() {
                match progress.stored {
                    Some(stored) if stored.samples > 0 => hang,
                    Some(stored) if stored.is_decomposed => StoreFault::NoRows,
                    None if stored_schemas.contains(schema) => StoreFault::OtherMetrics,
                    None if !self.policy.metrics.is_empty() => StoreFault::NoSuchMetric,
                    _ => refusal,
                }
            } else {
                continue;
            };
            missing.extend(self.missing(set, copy, fault));
        }
        missing.sort_by(|left, right| left.set.cmp(&right.set));
        missing
    }

    /// Returns the schemas of the sets whose progress satisfies `predicate`.
    fn schemas_where(
        &self,
        progress_by_set: &HashMap<Arc<str>, StoreProgress>,
        predicate: impl Fn(&StoreProgress) -> bool,
    ) -> HashSet<&str> {
        progress_by_set
            .iter()
            .filter(|(_, progress)| predicate(progress))
            .filter_map(|(set, _)| self.copies.newest(set))
            .map(|copy| &*copy.schema)
            .collect()
    }

    /// Returns whether any policy of the group stores a schema with lists without a decomposition.
    fn group_stores_undecomposed_lists(&self) -> bool {
        let mut policies = self.level.group.stores.values();
        policies
            .any(|policy| policy.decomposition.is_none() && policy.schema.as_deref().is_some_and(self.level.has_lists))
    }

    /// Predicts the sets that are not stored because their metrics differ. Without a decomposition, a policy stores
    /// only the sets that have the same metrics as the first set to arrive. That set is assumed to have the most common
    /// list of metrics.
    fn predicted_faults(&self) -> Vec<Missing> {
        let policy = self.policy;
        let filter = PolicyFilter::new(policy.schema.as_deref(), policy.regex.as_deref(), &policy.producers);
        let mut sets_by_metrics: BTreeMap<u64, Vec<(&Arc<str>, &SetCopy)>> = BTreeMap::new();
        for (set, copy) in self.copies.ready_matching(&filter) {
            let Some(arrived) = self.arrived.get(set) else { continue };
            if let Some(metrics) = (self.level.metrics_digest)(&arrived.sampler, set) {
                sets_by_metrics.entry(metrics).or_default().push((set, copy));
            }
        }
        if let Some((&most_common, _)) = sets_by_metrics.iter().max_by_key(|(_, sets)| sets.len()) {
            sets_by_metrics.remove(&most_common);
        }
        sets_by_metrics
            .into_values()
            .flatten()
            .filter_map(|(set, copy)| self.missing(set, copy, StoreFault::PredictedOtherMetrics))
            .collect()
    }

    /// Describes a set as not stored. Returns `None` if the set has not arrived in the first place.
    fn missing(&self, set: &Arc<str>, copy: &SetCopy, fault: StoreFault) -> Option<Missing> {
        let sampler = self.arrived.get(set)?.sampler.clone();
        let by = if fault.affects_whole_plugin() { &self.policy.plugin } else { &self.policy.name };
        let cause = Cause::NotStored { aggregator: self.aggregator.clone(), by: by.clone(), fault };
        Some(Missing { policy: Some(self.policy.name.clone()), ..self.level.missing(cause, set, copy, sampler) })
    }
}
