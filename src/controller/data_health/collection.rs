//! Finds the metric sets that a group of aggregators should collect but does not.
//!
//! Every set that a sampler has created, and that an updater of the group matches, must be ready in the group. It must
//! also have at least the sample that the upstream group had one poll ago.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use super::{Arrived, Cause, Level, Missing};
use crate::config::model::SetIdentity;
use crate::controller::facts::copies::is_late;
use crate::controller::facts::copies::{SetCopies, SetCopy};
use crate::ldmsd::status::SET_GROUP_SCHEMA;
use crate::util::Name;

/// The time that an aggregator may take to look up a set.
const SET_LOOKUP_TIMEOUT: Duration = Duration::from_secs(1);
/// The time that a set may take to become ready if its updaters have no interval.
const DEFAULT_READY_TIMEOUT: Duration = Duration::from_mins(1);
/// If at most this fraction of an aggregator's set memory is free, lack of memory explains a set that is not ready.
const LOW_MEMORY_FRACTION: f64 = 1.0 / 8.0;

/// Returns the metric sets that a group lacks, and the sets that have reached it, by name.
pub(super) fn check_collection(level: &Level<'_>) -> (Vec<Missing>, BTreeMap<Arc<str>, Arrived>) {
    let mut missing = Vec::new();
    let mut arrived = Vec::new();
    let mut all = copies_sorted_by_set(level);
    let set_groups = all.extract_if(.., |located| *located.copy.schema == *SET_GROUP_SCHEMA);
    let with_set_group: HashSet<(&Name, &Name)> = set_groups
        .filter(|located| located.copy.is_ready && is_pulled(level, located.set, located.copy) != Some(false))
        .map(|located| (located.aggregator, &located.copy.producer))
        .collect();
    for copies in all.chunk_by(|left, right| left.set == right.set) {
        let Some(&LocatedCopy { set, .. }) = copies.first() else { continue };
        let check = SetCheck { level, set, copies, upstream: level.upstream_sets.get(set) };
        // A copy that was fetched once stays ready, so only the updaters show that it is no longer pulled.
        let is_unselected = copies
            .iter()
            .all(|located| check.is_pulled(located.copy) == Some(false) && !check.has_foreign_updater(located));
        // No daemon lists the members of a set group. An updater that selects the group looks them up.
        let may_be_member = |located: &LocatedCopy<'_>| {
            located.copy.is_ready && with_set_group.contains(&(located.aggregator, &located.copy.producer))
        };
        if is_unselected && !copies.iter().any(may_be_member) {
            missing.extend(check.diagnose_unpulled());
            continue;
        }
        if check.has_name_conflict() {
            missing.extend(copies.iter().filter_map(|located| check.missing(Cause::SameName, located.copy)));
            continue;
        }
        let Some(newest) = check.newest_ready_copy() else {
            missing.extend(check.diagnose_unready());
            continue;
        };
        let Some(sampler) = check.sampler_of(newest.copy) else { continue };
        // Every set is behind between the ticks of two levels, which must not interrupt the check of a third.
        let awaits_tick = || {
            (newest.copy.fetched_after.is_some() && Some(newest.unchanged_for()) < level.due_within(set, newest.copy))
                || check.awaits_first_hinted_tick(newest.copy)
        };
        if check.is_behind_upstream(newest.copy) && !awaits_tick() && !(level.is_unchecked)(newest.aggregator) {
            missing.extend(check.diagnose_stale(newest));
            continue;
        }
        let previous_sampled_at = if newest.copy.is_known { newest.copy.previous_sampled_at } else { None };
        arrived.push((
            Arc::clone(set),
            Arrived {
                sampler: sampler.clone(),
                previous_sampled_at,
                since: newest.copy.since,
                fetched_after: newest.copy.fetched_after,
                is_by_set_group: is_unselected,
            },
        ));
    }
    (missing, arrived.into_iter().collect())
}

fn is_pulled(level: &Level<'_>, set: &str, copy: &SetCopy) -> Option<bool> {
    level.routes.is_pulled(level.name, &copy.producer, SetIdentity { name: set, schema: &copy.schema })
}

/// Returns whether a producer that the file does not list has advertised itself from the host of one of the group's
/// aggregators. If it offers the name of another producer's set, it is that aggregator with its copy.
fn is_own_aggregator(level: &Level<'_>, producer: &Name) -> bool {
    let is_unlisted = level.group.producers.get(producer).is_some_and(|found| found.daemon == *producer);
    let mut members = level.group.aggregators.iter().filter_map(|member| level.cluster.daemons.get(member));
    is_unlisted && producer.rsplit_once(':').is_some_and(|(host, _)| members.any(|member| member.host == host))
}

/// An aggregator's copy of a metric set, together with that aggregator.
struct LocatedCopy<'a> {
    set: &'a Arc<str>,
    copy: &'a SetCopy,
    aggregator: &'a Name,
    aggregator_sets: &'a SetCopies,
}

impl LocatedCopy<'_> {
    /// Returns how long the copy had been unchanged at the aggregator's last full poll.
    fn unchanged_for(&self) -> Duration {
        self.aggregator_sets.age_at_last_poll(self.copy.since)
    }
}

/// Returns the copies on all aggregators of the group, sorted by set name.
fn copies_sorted_by_set<'a>(level: &Level<'a>) -> Vec<LocatedCopy<'a>> {
    let mut copies = Vec::new();
    for &(aggregator, aggregator_sets) in &level.aggregators {
        copies.extend(aggregator_sets.all().map(|(set, copy)| LocatedCopy { set, copy, aggregator, aggregator_sets }));
    }
    // Each aggregator's sets are already in order, so the stable sort only has to merge them.
    copies.sort_by_key(|located| located.set);
    copies
}

/// Everything that is needed to check one metric set name in a group.
struct SetCheck<'a> {
    level: &'a Level<'a>,
    set: &'a Arc<str>,
    /// All copies of the set in the group.
    copies: &'a [LocatedCopy<'a>],
    upstream: Option<&'a Arrived>,
}

impl SetCheck<'_> {
    /// Returns the daemon that samples the set of which an aggregator holds `copy`. Returns `None` for a set that the
    /// upstream group has lost or has only just received, and for a producer that is not the group's.
    fn sampler_of<'c>(&'c self, copy: &'c SetCopy) -> Option<&'c Name> {
        if self.level.upstream_aggregators.contains(&copy.producer) {
            return self.upstream.map(|upstream| &upstream.sampler);
        }
        Some(&self.level.group.producers.get(&copy.producer)?.daemon)
    }

    /// Describes the set as missing, unless its sampler is unknown.
    fn missing(&self, cause: Cause, copy: &SetCopy) -> Option<Missing> {
        let sampler = self.sampler_of(copy)?;
        Some(self.level.missing(cause, self.set, copy, sampler.clone()))
    }

    fn is_pulled(&self, copy: &SetCopy) -> Option<bool> {
        is_pulled(self.level, self.set, copy)
    }

    fn has_foreign_updater(&self, located: &LocatedCopy<'_>) -> bool {
        self.level.foreign_updaters.iter().any(|(aggregator, updater, sets)| {
            *aggregator == located.aggregator
                && updater.producers.contains(&located.copy.producer)
                && sets.has(self.set, &located.copy.schema)
        })
    }

    /// Reports a set that no updater of the group pulls, if a storage policy lacks it as a result. A set that is stored
    /// elsewhere is missed only by a policy that gets no set of its schema.
    fn diagnose_unpulled(&self) -> Option<Missing> {
        let Level { routes, name, .. } = self.level;
        let copy = self.copies.iter().find(|located| self.is_assigned(located))?.copy;
        let sampler = self.sampler_of(copy)?;
        let is_stored = || routes.can_reach_store(sampler, SetIdentity { name: self.set, schema: &copy.schema });
        let mut awaiting = routes.policies_awaiting(name, &copy.producer, &copy.schema).into_iter();
        let (group, policy) =
            awaiting.find(|(group, _)| !is_stored() || !(self.level.pulls_schema)(group, &copy.schema))?;
        let cause = Cause::NotFetched { policy: format!("policy {policy} of {group}") };
        Some(Missing { policy: Some(policy.clone()), ..self.missing(cause, copy)? })
    }

    /// Returns whether different samplers have offered the set name in two consecutive polls.
    fn has_name_conflict(&self) -> bool {
        if self.copies.len() < 2 {
            return false;
        }
        let mut samplers = self
            .copies
            .iter()
            .filter(|located| located.copy.is_known && !is_own_aggregator(self.level, &located.copy.producer))
            .filter_map(|located| self.sampler_of(located.copy));
        let Some(first) = samplers.next() else { return false };
        samplers.any(|sampler| sampler != first)
    }

    fn newest_ready_copy(&self) -> Option<&LocatedCopy<'_>> {
        self.copies.iter().filter(|located| located.copy.is_ready).max_by_key(|located| located.copy.sampled_at)
    }

    fn is_behind_upstream(&self, copy: &SetCopy) -> bool {
        self.upstream.is_some_and(|upstream| copy.sampled_at < upstream.previous_sampled_at)
    }

    /// Returns whether a copy has been looked up at the tick of an unknown hint, and upstream shows no later one.
    fn awaits_first_hinted_tick(&self, copy: &SetCopy) -> bool {
        copy.sampled_at.is_none()
            && self.upstream.is_some_and(|upstream| upstream.since <= copy.since + SET_LOOKUP_TIMEOUT)
            && (self.level.follows_unknown_hint)(self.set, copy)
    }

    /// Reports a set that is behind the upstream group, if it will be overdue after one more fetch. Only that fetch
    /// can confirm it, because the upstream sample may have only just arrived.
    fn diagnose_stale(&self, newest: &LocatedCopy<'_>) -> Option<Missing> {
        let fetch_interval = self.level.due_within(self.set, newest.copy)?;
        if !is_late(newest.unchanged_for() + fetch_interval, fetch_interval) {
            return None;
        }
        self.missing(Cause::NotFresh { aggregator: newest.aggregator.clone() }, newest.copy)
    }

    /// Explains why the set is not ready on any aggregator, although it has been offered for at least two polls.
    /// Returns `None` if the set is not needed, or still has time to become ready.
    fn diagnose_unready(&self) -> Option<Missing> {
        let located = self.copies.iter().find(|located| self.is_assigned(located))?;
        if located.unchanged_for() < self.ready_timeout() {
            return None;
        }
        let copy = located.copy;
        if self.is_pulled(copy) != Some(true) {
            return None;
        }
        let aggregator = located.aggregator.clone();
        let memory = located.aggregator_sets.memory;
        let size_bytes = (self.level.size_bytes)(self.sampler_of(copy)?, self.set, &copy.schema).unwrap_or_default();
        let is_memory_low = memory.is_some_and(|memory| {
            memory.total_kb - memory.used_kb <= (LOW_MEMORY_FRACTION * memory.total_kb).max(size_bytes as f64 / 1024.0)
        });
        if is_memory_low {
            Some(Missing { size_bytes, ..self.missing(Cause::NoMemory { aggregator }, copy)? })
        } else {
            self.missing(Cause::NotReady { aggregator }, copy)
        }
    }

    /// Returns the time that the set may take to become ready.
    fn ready_timeout(&self) -> Duration {
        let fetch_interval = self.copies.first().and_then(|first| self.level.due_within(self.set, first.copy));
        fetch_interval.map_or(DEFAULT_READY_TIMEOUT, |interval| 2 * interval + SET_LOOKUP_TIMEOUT)
    }

    /// Returns whether the aggregator that holds a copy is supposed to collect it.
    fn is_assigned(&self, located: &LocatedCopy<'_>) -> bool {
        let producer = &located.copy.producer;
        if !(self.level.collects)(located.aggregator, producer) {
            return false;
        }
        // An aggregator lists all sets of a split sampler, even though it collects only its share.
        let share = self.level.group.producers.get(producer).and_then(|producer| producer.share.as_ref());
        share.is_none_or(|share| share.sets.contains_key(&**self.set))
    }
}
