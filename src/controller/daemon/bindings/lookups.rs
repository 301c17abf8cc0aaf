//! Makes the set to which a policy must bind the first one that is looked up on a new connection.
//!
//! A starting policy takes the first ready set of its producer, in the order of their names. A
//! temporary updater therefore looks the chosen sets up one at a time, the last name first. No other temporary updater
//! runs for the producer meanwhile. If a regular tick comes first, the producer reconnects for another attempt.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::desired::{BoostConfig, sets_by_name};
use crate::util::{ExponentialBackoff, MonoTime, Name, Now};

/// Short, so that no regular tick falls between the connection and the lookup.
const LOOKUP_INTERVAL_US: i64 = 20_000;
/// Covers the wait for a gap between the ticks, the stop, and a new advertisement.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);
/// Each attempt can cost the producer's other sets a sample.
const BINDING_BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 2, initial: Duration::from_secs(10), max: Duration::from_hours(1) };

/// The set to which a policy must bind.
#[derive(Debug)]
pub(super) struct Target {
    pub(super) configured: Name,
    pub(super) schema: String,
    pub(super) digest: u64,
    pub(super) set: String,
}

#[derive(Debug, Default)]
pub(super) struct Lookups {
    /// By producer.
    active: BTreeMap<Name, Lookup>,
    /// By policy.
    needs: BTreeMap<Name, Need>,
    /// When a lookup without a reconnection last began for each policy.
    ordered_at: BTreeMap<Name, MonoTime>,
}

#[derive(Debug)]
struct Lookup {
    /// By policy.
    targets: BTreeMap<Name, Target>,
    /// The beginning of the names of its temporary updaters.
    stem: String,
    /// How often the targets have changed. Each change needs another updater.
    changes: usize,
    deadline: MonoTime,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Need {
    /// Only a later report about a producer shows that it still has the set.
    pub(super) since: MonoTime,
    pub(super) not_before: MonoTime,
    attempts: u32,
}

impl Lookups {
    /// Records that a policy can be bound only after a reconnection.
    pub(super) fn need(&mut self, policy: &Name, now: MonoTime) -> Need {
        *self.needs.entry(policy.clone()).or_insert(Need { since: now, not_before: now, attempts: 0 })
    }

    pub(super) fn count_attempt(&mut self, policy: &Name, now: MonoTime) {
        if let Some(need) = self.needs.get_mut(policy) {
            need.attempts += 1;
            need.not_before = now + BINDING_BACKOFF.delay(need.attempts);
        }
    }

    /// Returns whether the boosts of a new connection may wait for a policy. After an attempt that has timed out, they
    /// get as long for themselves.
    pub(super) fn may_order(&mut self, policy: &Name, now: MonoTime) -> bool {
        self.ordered_at.retain(|_, time| now < *time + 2 * LOOKUP_TIMEOUT);
        !self.ordered_at.contains_key(policy) && self.ordered_at.insert(policy.clone(), now).is_none()
    }

    /// Adds a target to the lookup of a producer. Returns whether that lookup is new.
    pub(super) fn begin(&mut self, producer: &Name, policy: &Name, target: Target, now: Now) -> bool {
        let (is_new, number) = (!self.is_active(producer), self.active.len());
        let lookup = self.active.entry(producer.clone()).or_insert_with(|| Lookup {
            targets: BTreeMap::new(),
            stem: format!("{}{}-lookup-{number}", BoostConfig::PREFIX, now.wall.as_millis()),
            changes: 0,
            deadline: now.mono + LOOKUP_TIMEOUT,
        });
        lookup.targets.insert(policy.clone(), target);
        lookup.changes += 1;
        is_new
    }

    pub(super) fn on_bound(&mut self, policy: &Name) {
        self.needs.remove(policy);
        self.ordered_at.remove(policy);
    }

    /// Keeps the targets of some policies only, and ends the lookups that have none left or have timed out.
    pub(super) fn retain(&mut self, keep: impl Fn(&Name, &Name) -> bool, now: MonoTime) {
        self.active.retain(|producer, lookup| {
            lookup.changes += lookup.targets.extract_if(.., |policy, _| !keep(producer, policy)).count();
            now < lookup.deadline && !lookup.targets.is_empty()
        });
        self.needs.retain(|_, need| now < need.not_before + BINDING_BACKOFF.max);
    }

    pub(super) fn is_active(&self, producer: &Name) -> bool {
        self.active.contains_key(producer)
    }

    pub(super) fn producers(&self) -> impl Iterator<Item = &Name> {
        self.active.keys()
    }

    /// Returns the lists that are being looked up for a configured policy.
    pub(super) fn sought(&self, configured: &Name) -> BTreeSet<u64> {
        let targets = self.active.values().flat_map(|lookup| lookup.targets.values());
        targets.filter(|target| target.configured == *configured).map(|target| target.digest).collect()
    }

    /// Returns the producer and the set for a policy, and whether it is that set's turn.
    pub(super) fn target_of(&self, policy: &Name) -> Option<(&Name, &str, bool)> {
        self.active.iter().find_map(|(producer, lookup)| {
            let target = lookup.targets.get(policy)?;
            Some((producer, target.set.as_str(), lookup.is_next(target)))
        })
    }

    /// Replaces the temporary updaters of the producers by those that look the next sets up.
    pub(super) fn apply_to(&self, boosts: &mut Vec<BoostConfig>, is_stopping: impl Fn(&Name) -> bool) {
        boosts.retain(|boost| !self.producers().any(|producer| boost.producers.contains(producer)));
        for (producer, lookup) in self.active.iter().filter(|(producer, _)| !is_stopping(producer)) {
            let next = lookup.targets.values().filter(|target| lookup.is_next(target));
            boosts.push(BoostConfig {
                name: format!("{}-{}", lookup.stem, lookup.changes).into(),
                producers: [producer.clone()].into(),
                sets: sets_by_name(&next.map(|target| target.set.clone()).collect()),
                interval_us: LOOKUP_INTERVAL_US,
                follows_hints: false,
                saves_memory: false,
            });
        }
    }

    pub(super) fn next_deadline(&self) -> Option<MonoTime> {
        self.active.values().map(|lookup| lookup.deadline).min()
    }
}

impl Lookup {
    fn is_next(&self, target: &Target) -> bool {
        !self.targets.values().any(|other| other.schema == target.schema && other.set > target.set)
    }
}
