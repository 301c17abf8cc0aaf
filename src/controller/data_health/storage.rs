//! Finds the metric sets that arrive on an aggregator but are not stored there.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use super::acceptance::Acceptance;
use super::columns::mismatched_sets;
use super::intake::{Intake, SetKind};
use super::{Arrived, Cause, Level, Missing, StoreFault};
use crate::config::model::{PolicyFilter, StoragePolicy};
use crate::controller::facts::copies::{SetCopies, SetCopy};
use crate::controller::facts::metric_lists::Shape;
use crate::controller::facts::sender_progress::SenderProgress;
use crate::controller::facts::store_progress::StoreProgress;
use crate::controller::facts::update_schedule::Due;
use crate::ldmsd::PluginProperty;
use crate::util::Name;

/// Returns the metric sets that a storage policy of the group matches but does not store, although new samples arrive.
pub(super) fn find_unstored_sets(
    level: &Level<'_>,
    arrived: &BTreeMap<Arc<str>, Arrived>,
) -> (Vec<Missing>, Vec<Intake>) {
    let (mut missing, mut intakes) = (Vec::new(), Vec::new());
    for &(aggregator, copies) in &level.aggregators {
        for policy in level.group.stores.values() {
            let check = PolicyCheck { level, aggregator, copies, policy, arrived };
            let kinds = check.kinds();
            missing.extend(check.unstored_sets(&kinds));
            missing.extend(check.unstored_by_derived());
            intakes.push(Intake { aggregator: aggregator.clone(), policy: policy.name.clone(), kinds });
        }
    }
    (missing, intakes)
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
    /// Groups the sets of the policy by their metrics, and judges each group.
    fn kinds(&self) -> Vec<SetKind> {
        let PolicyCheck { level, policy, .. } = *self;
        let Some(demand) = level.demands.get(&(self.aggregator, &policy.name)).copied() else { return Vec::new() };
        let filter = PolicyFilter::new(policy.schema.as_deref(), policy.regex.as_deref(), &policy.producers);
        let mut sets_by_shape: BTreeMap<Shape, Vec<Arc<str>>> = BTreeMap::new();
        for (set, copy) in self.own_sets(&filter) {
            if let Some(shape) =
                self.arrived.get(set).and_then(|arrived| (level.shape)(&arrived.sampler, set, &copy.schema))
            {
                sets_by_shape.entry(shape).or_default().push(Arc::clone(set));
            }
        }
        let judge = |shape: Shape| demand.judge(shape, level.metric_names.get(&shape.digest).map(Vec::as_slice));
        sets_by_shape.into_iter().map(|(shape, sets)| SetKind { shape, acceptance: judge(shape), sets }).collect()
    }

    /// Returns the ready sets that match the policy, and have no derived policy.
    fn own_sets(&self, filter: &PolicyFilter<'_>) -> impl Iterator<Item = (&Arc<str>, &SetCopy)> {
        let sets = self.copies.ready_matching(filter);
        sets.filter(|(set, _)| !self.level.has_derived_policy(self.aggregator, self.policy, set))
    }

    /// Returns the sets that the derived policies do not store. Without the configured policy, so are all other sets.
    fn unstored_by_derived(&self) -> Vec<Missing> {
        let key = (self.aggregator, &self.policy.name);
        let Some(followed) = self.level.followed.get(&key).filter(|own| !own.derived.is_empty()) else {
            return Vec::new();
        };
        let progress = followed.derived.keys().filter_map(|name| self.copies.store_progress.get(name));
        let mut missing: Vec<Missing> = progress.flat_map(|progress| self.observed_faults(progress)).collect();
        if !self.level.demands.contains_key(&key) {
            let filter = PolicyFilter::new(self.policy.schema.as_deref(), None, &self.policy.producers);
            missing.extend(
                self.own_sets(&filter).filter_map(|(set, copy)| self.missing(set, copy, StoreFault::OtherMetrics)),
            );
        }
        missing
    }

    /// Returns the sets that the policy refuses, and those that the aggregator reports as not stored.
    fn unstored_sets(&self, kinds: &[SetKind]) -> Vec<Missing> {
        let policy = self.policy;
        let lacking = policy.missing_keys(self.level.cluster.store_library_of(policy)).next();
        let is_stalled = self.copies.senders.get(&policy.name).is_some_and(SenderProgress::is_stalled);
        if let Some(fault) = lacking.map(StoreFault::LacksKey).or(is_stalled.then_some(StoreFault::NotSent)) {
            let filter = PolicyFilter::new(policy.schema.as_deref(), policy.regex.as_deref(), &policy.producers);
            let sets = self.copies.ready_matching(&filter);
            return sets.filter_map(|(set, copy)| self.missing(set, copy, fault)).collect();
        }
        let mismatched = mismatched_sets(self.level, self.aggregator, self.copies, policy, self.arrived);
        // While the policy stores sets that fit its table, it refuses the others, which is reported below.
        let stores_fitting_sets = || {
            let misfits: HashSet<&Arc<str>> = mismatched.iter().map(|(set, _)| *set).collect();
            let taken = kinds.iter().filter(|kind| !kind.acceptance.is_refused());
            taken.flat_map(|kind| &kind.sets).any(|set| !misfits.contains(set))
        };
        if !mismatched.is_empty() && !stores_fitting_sets() {
            let sets = mismatched.into_iter();
            return sets.filter_map(|(set, copy)| self.missing(set, copy, StoreFault::OtherColumns)).collect();
        }
        let mut missing = Vec::new();
        let mut others = Vec::new();
        for kind in kinds {
            match &kind.acceptance {
                Acceptance::Refused(fault, difference) => missing.extend(
                    self.all_missing(kind, *fault).map(|set| Missing { difference: difference.clone(), ..set }),
                ),
                Acceptance::Accepted | Acceptance::Unverified(_) => others.push(kind),
            }
        }
        let refused: HashSet<Arc<str>> = missing.iter().map(|missing| Arc::clone(&missing.set)).collect();
        let mut observed =
            self.copies.store_progress.get(&policy.name).map_or_default(|progress| self.observed_faults(progress));
        observed.retain(|missing| !refused.contains(&missing.set));
        if observed.is_empty() && !self.copies.reports_progress_per_set && policy.decomposition.is_none() {
            // Nothing shows which of the remaining digests came first, so the most common one is assumed.
            let assumed = others.iter().max_by_key(|kind| kind.sets.len()).map(|kind| kind.shape.digest);
            others.retain(|kind| Some(kind.shape.digest) != assumed);
            missing
                .extend(others.into_iter().flat_map(|kind| self.all_missing(kind, StoreFault::PredictedOtherMetrics)));
        }
        missing.extend(observed);
        missing
    }

    fn all_missing(&self, kind: &SetKind, fault: StoreFault) -> impl Iterator<Item = Missing> {
        kind.sets.iter().filter_map(move |set| self.missing(set, self.copies.newest(set)?, fault))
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

    /// Describes a set as not stored. Returns `None` if the set has not arrived in the first place.
    fn missing(&self, set: &Arc<str>, copy: &SetCopy, fault: StoreFault) -> Option<Missing> {
        let sampler = self.arrived.get(set)?.sampler.clone();
        let by = if fault.affects_whole_plugin() { &self.policy.plugin } else { &self.policy.name };
        let cause = Cause::NotStored { aggregator: self.aggregator.clone(), by: by.clone(), fault };
        let missing = self.level.missing(cause, set, copy, sampler);
        // The copy keeps advancing, and its newest sample is among those that were not stored.
        let progress = self.copies.store_progress.get(&self.policy.name).and_then(|by_set| by_set.get(set));
        let unstored = progress.map_or(0, StoreProgress::unstored_samples).max(1);
        let step = missing
            .sampled
            .map(|ticks| ticks.interval())
            .max(missing.due.and_then(Due::fetch_interval))
            .unwrap_or_default();
        Some(Missing { policy: Some(self.policy.name.clone()), since: missing.since - unstored * step, ..missing })
    }
}
