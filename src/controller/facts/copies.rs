//! Tracks the metric sets that one aggregator holds: when each last received a sample, and whether it is being stored.
//!
//! A full poll lists all sets of the aggregator. A partial poll queries only a few sets by name.

use std::cmp::Ordering;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use sha2::{Digest, Sha256};

use super::sender_progress::SenderProgress;
use super::store_progress::StoreProgress;
use crate::agent::Collected;
use crate::config::model::{PolicyFilter, SetIdentity, Ticks};
use crate::ldmsd::Verb;
use crate::ldmsd::observation::ObservedPolicy;
use crate::ldmsd::status::{CollectedSet, PolicyStats, SenderStats, SetMemory, SetState, StoredSet};
use crate::ldmsd::timing::FETCH_TIME;
use crate::util::Name;
use crate::util::shared::ShrinkToFit;
use crate::util::time::{MonoTime, WallTime};
use litemap::LiteMap;

/// A set is late if it has had no new sample for two periods plus this margin.
const LATE_MARGIN: Duration = Duration::from_secs(5);

/// A digest of the columns of each table that an aggregator writes to, by `PATH/CONTAINER/SCHEMA`.
pub(crate) type Columns = BTreeMap<String, u64>;

/// Returns a digest for [`Columns`] of which only the names are known.
///
/// It goes into the checkpoint, so it must be the same in every release.
pub(crate) fn digest_of_names(metrics: &[String]) -> u64 {
    Sha256::digest(metrics.join(",")).into_iter().take(8).fold(0, |digest, byte| digest << 8 | u64::from(byte))
}

/// A fetch is stuck if this many consecutive polls find it in progress. The copy then receives no more samples.
const SET_STUCK_AFTER_POLLS: u32 = 3;
/// Polls that are closer together count as one: they may both see the same healthy fetch.
const MIN_POLL_SPACING: Duration = FETCH_TIME.saturating_mul(2);

/// An aggregator's copy of a metric set of one producer.
#[derive(Debug, Default)]
pub(crate) struct SetCopy {
    pub producer: Name,
    /// Empty until the aggregator knows the schema.
    pub schema: Arc<str>,
    pub is_ready: bool,
    /// The timestamp of the newest sample, by the sampler's clock.
    pub sampled_at: Option<WallTime>,
    /// The value of `sampled_at` at the previous poll.
    pub previous_sampled_at: Option<WallTime>,
    /// Since when polls have shown the same readiness and the same sample.
    pub since: MonoTime,
    /// The value of `since` before the latest change.
    pub previous_since: MonoTime,
    /// When a poll first showed this copy.
    pub first_seen_at: MonoTime,
    /// The time of the last poll that included this copy.
    pub seen_at: MonoTime,
    /// When that poll was sent.
    pub asked_at: MonoTime,
    /// When the last poll without the newest sample was sent; `None` if no sample has arrived since the first poll.
    pub fetched_after: Option<MonoTime>,
    /// Whether the previous poll also showed this copy.
    pub is_known: bool,
    /// The number of consecutive polls that found the same fetch in progress. A fetch normally takes milliseconds.
    pub pending_polls: u32,
}

impl SetCopy {
    /// Combines the result of a poll with the state of the copy at the previous poll.
    fn after_poll(
        previous: Option<SetCopy>,
        polled: &CollectedSet,
        schema: Arc<str>,
        asked_at: MonoTime,
        now: MonoTime,
    ) -> SetCopy {
        let is_fetching = polled.state == SetState::Updating;
        let mut copy = SetCopy {
            producer: polled.producer.as_str().into(),
            schema,
            is_ready: polled.state.is_ready(),
            sampled_at: WallTime::from_timestamp(polled.sampled_us()),
            previous_sampled_at: None,
            since: now,
            previous_since: now,
            first_seen_at: now,
            seen_at: now,
            asked_at,
            fetched_after: None,
            is_known: false,
            pending_polls: u32::from(is_fetching),
        };
        let Some(previous) = previous else { return copy };
        copy.producer = previous.producer;
        copy.previous_sampled_at = previous.sampled_at;
        copy.first_seen_at = previous.first_seen_at;
        copy.is_known = true;

        let has_newer_sample = previous.is_ready
            && copy.is_ready
            && previous.sampled_at.is_some()
            && previous.sampled_at < copy.sampled_at;
        copy.fetched_after = if has_newer_sample { Some(previous.asked_at) } else { previous.fetched_after };

        let is_unchanged = previous.is_ready == copy.is_ready && previous.sampled_at == copy.sampled_at;
        copy.previous_since = if is_unchanged { previous.previous_since } else { previous.since };
        if is_unchanged {
            copy.since = previous.since;
            if is_fetching {
                let is_too_soon = now < previous.seen_at + MIN_POLL_SPACING;
                copy.pending_polls =
                    if is_too_soon { previous.pending_polls.max(1) } else { previous.pending_polls + 1 };
            }
        }
        copy
    }

    pub(crate) fn identity<'a>(&'a self, name: &'a str) -> SetIdentity<'a> {
        SetIdentity { name, schema: &self.schema }
    }

    /// Returns the set's sampling schedule, given its sampling interval, which must not be zero.
    pub(crate) fn ticks(&self, interval: Duration) -> Ticks {
        Ticks::through(self.sampled_at.unwrap_or(WallTime::ORIGIN), interval)
    }
}

/// What one poll shows about all ready metric sets of a producer.
#[derive(Debug, Default)]
pub(crate) struct ProducerProgress {
    /// Since when no set has received a newer sample.
    pub since: MonoTime,
    /// The aggregator has fetched a new sample after this time; `None` if no fetch has been observed.
    pub fetched_after: Option<MonoTime>,
    /// When a set last changed or was first seen. Unlike for `since`, a new copy counts as one that may be advancing.
    pub changed_at: MonoTime,
    /// Some set has received two samples since this time.
    two_samples_since: MonoTime,
    /// The first and the last of the producer's sets that have been unchanged exactly since `since`.
    freshest_sets: Vec<Arc<str>>,
}

impl ProducerProgress {
    fn add(&mut self, set: &Arc<str>, copy: &SetCopy) {
        match self.compare_freshness(copy) {
            Ordering::Greater => {
                self.since = copy.since;
                self.freshest_sets = vec![Arc::clone(set)];
            }
            Ordering::Equal => {
                self.freshest_sets.truncate(1);
                self.freshest_sets.push(Arc::clone(set));
            }
            Ordering::Less => {}
        }
        self.fetched_after = self.fetched_after.max(copy.fetched_after);
        self.changed_at = self.changed_at.max(copy.since);
        self.two_samples_since = self.two_samples_since.max(copy.previous_since);
    }

    /// Returns `Greater` if `copy` is better evidence of recent progress than the sets that have been added.
    fn compare_freshness(&self, copy: &SetCopy) -> Ordering {
        if self.freshest_sets.is_empty() {
            return Ordering::Greater;
        }
        match (copy.fetched_after, self.fetched_after) {
            (Some(_), Some(_)) => copy.since.cmp(&self.since),
            (Some(_), None) => Ordering::Greater,
            (None, Some(_)) => Ordering::Less,
            // A copy that has only just appeared may have been stalled before, so the oldest copy counts.
            (None, None) => self.since.cmp(&copy.since),
        }
    }
}

/// The metric sets of one aggregator, as its polls have shown them.
#[derive(Debug, Default)]
pub(crate) struct SetCopies {
    /// The copies by set name. Several producers may offer the same name.
    pub(crate) sets: BTreeMap<Arc<str>, Vec<SetCopy>>,
    /// For each producer, one or two sets that receive new samples. They represent the producer in partial polls.
    watched: BTreeMap<Name, Vec<Arc<str>>>,
    /// `None` if the daemon does not report its memory for metric sets.
    pub memory: Option<SetMemory>,
    /// The time of the last full poll.
    pub polled_at: Option<MonoTime>,
    /// The last listing of all sets exceeded the limit on a response, so nothing is known about them.
    pub(crate) is_too_large: bool,
    /// The queries of a survey whose latest responses were unreadable, each with the problem.
    pub(crate) unreadable: LiteMap<Verb, String>,
    /// The stored samples of each running storage policy, by policy name and set name.
    pub(crate) store_progress: BTreeMap<Name, HashMap<Arc<str>, StoreProgress>>,
    /// Whether the daemon reports the stored samples of each set, rather than one total per policy.
    pub(crate) reports_progress_per_set: bool,
    /// Whether each storage policy that reports its sent rows is still sending, by policy name.
    pub(crate) senders: BTreeMap<Name, SenderProgress>,
}

impl SetCopies {
    /// Records the result of a full or partial poll. Returns when each producer with a ready set in the poll last
    /// delivered a new sample.
    pub(crate) fn record(&mut self, collected: Collected, now: MonoTime) -> BTreeMap<Name, ProducerProgress> {
        let is_full_poll = collected.queried_sets.is_none();
        let previous_sets = match &collected.queried_sets {
            None => std::mem::take(&mut self.sets),
            Some(queried) => queried.iter().filter_map(|set| self.sets.remove_entry(set.as_str())).collect(),
        };
        let mut progress_by_producer =
            self.insert_polled_sets(collected.sets, previous_sets, now - collected.latency, now);
        if is_full_poll {
            self.sets = std::mem::take(&mut self.sets).dense();
            self.memory = collected.memory;
            self.record_senders(collected.senders);
            self.polled_at = Some(now);
            self.watched.retain(|producer, _| progress_by_producer.contains_key(producer));
        }
        for (producer, progress) in &mut progress_by_producer {
            let freshest_sets = std::mem::take(&mut progress.freshest_sets);
            // The watched sets stay the same until a full poll shows a faster one. Any slow set is the freshest at times.
            let keeps_watched_sets = if is_full_poll {
                self.watched(producer).any(|(_, copy)| {
                    copy.since == progress.since
                        || (copy.fetched_after.is_some() && copy.since >= progress.two_samples_since)
                })
            } else {
                self.watched(producer).next().is_some()
            };
            if !keeps_watched_sets {
                self.watched.insert(producer.clone(), freshest_sets);
            }
        }
        progress_by_producer
    }

    /// Records the sent rows of each storage policy. A policy without statistics has just been started, or is gone.
    fn record_senders(&mut self, reports: BTreeMap<Name, SenderStats>) {
        self.senders.retain(|policy, _| reports.contains_key(policy));
        for (policy, report) in reports {
            self.senders.entry(policy).or_insert_with(|| SenderProgress::new(report)).record(report);
        }
    }

    /// Inserts a copy for each polled set, continuing its history in `previous_sets`. Returns the producers' progress.
    fn insert_polled_sets(
        &mut self,
        polled_sets: Vec<CollectedSet>,
        mut previous_sets: BTreeMap<Arc<str>, Vec<SetCopy>>,
        asked_at: MonoTime,
        now: MonoTime,
    ) -> BTreeMap<Name, ProducerProgress> {
        let mut progress_by_producer: BTreeMap<Name, ProducerProgress> = BTreeMap::new();
        let mut schemas = HashSet::new();
        for polled in polled_sets {
            let name = match previous_sets.get_key_value(polled.instance.as_str()) {
                Some((name, _)) => Arc::clone(name),
                None => polled.instance.as_str().into(),
            };
            let previous = previous_sets.get_mut(&name).and_then(|copies| take_copy(copies, &polled.producer));
            let schema = intern_schema(&mut schemas, &polled.schema, previous.as_ref());
            let copy = SetCopy::after_poll(previous, &polled, schema, asked_at, now);
            if copy.is_ready {
                progress_by_producer.entry(copy.producer.clone()).or_default().add(&name, &copy);
            }
            match self.sets.entry(name) {
                Entry::Vacant(entry) => {
                    // Nearly all sets have one copy, and pushing to an empty `Vec` would allocate room for four.
                    entry.insert(vec![copy]);
                }
                Entry::Occupied(mut entry) => entry.get_mut().push(copy),
            }
        }
        progress_by_producer
    }

    /// Records how many samples the running `policies` have stored. Call this after [`SetCopies::record`] for the same
    /// poll. A policy that has stored nothing may be absent from `stored`.
    pub(crate) fn record_stored(
        &mut self,
        policies: &BTreeMap<Name, ObservedPolicy>,
        stored: &BTreeMap<Name, PolicyStats>,
        is_meant_for: impl Fn(&Name, &str) -> bool,
    ) {
        let mut previous_by_policy = std::mem::take(&mut self.store_progress);
        self.reports_progress_per_set = stored.values().any(|stored| stored.sets.is_some());
        for policy in policies.values().filter(|policy| policy.running) {
            let filter = PolicyFilter::new(policy.schema.as_deref(), policy.regex.as_deref(), &policy.producers);
            let previous = previous_by_policy.remove(&policy.name).unwrap_or_default();
            let stored_by_policy = stored.get(&policy.name);
            let mut progress_by_set = HashMap::new();
            for (set, copy) in self.ready_matching(&filter).filter(|(set, _)| is_meant_for(&policy.name, set)) {
                let stored_set = stored_by_policy.and_then(|stored| stored_of_set(stored, set));
                let progress = StoreProgress::after_poll(previous.get(set), stored_set, copy.sampled_at);
                progress_by_set.insert(Arc::clone(set), progress);
            }
            self.store_progress.insert(policy.name.clone(), progress_by_set);
        }
    }

    /// Resets the count of polls that found a fetch in progress, for the sets that represent a producer in partial
    /// polls.
    pub(crate) fn reset_pending_fetches(&mut self, producer: &Name) {
        for set in self.watched.get(producer).into_iter().flatten() {
            let Some(copies) = self.sets.get_mut(set) else { continue };
            for copy in copies.iter_mut().filter(|copy| copy.producer == *producer) {
                copy.pending_polls = 0;
            }
        }
    }

    /// Returns all copies with their set names, sorted by set name.
    pub(crate) fn all(&self) -> impl Iterator<Item = (&Arc<str>, &SetCopy)> {
        self.sets.iter().flat_map(|(name, copies)| copies.iter().map(move |copy| (name, copy)))
    }

    /// Returns the ready copies that a storage policy matches.
    pub(crate) fn ready_matching(&self, filter: &PolicyFilter<'_>) -> impl Iterator<Item = (&Arc<str>, &SetCopy)> {
        self.all().filter(move |(_, copy)| copy.is_ready && filter.matches(&copy.schema, &copy.producer))
    }

    /// Returns the one or two metric sets that represent a producer in partial polls.
    pub(crate) fn watched(&self, producer: &Name) -> impl Iterator<Item = (&Arc<str>, &SetCopy)> {
        self.watched.get(producer).into_iter().flatten().filter_map(move |set| {
            let copy = self.sets.get(set)?.iter().find(|copy| copy.producer == *producer)?;
            Some((set, copy))
        })
    }

    /// Returns the shared form of a set's name.
    pub(crate) fn name_of(&self, set: &str) -> Option<&Arc<str>> {
        Some(self.sets.get_key_value(set)?.0)
    }

    /// Returns the copy of a set that has the newest sample.
    pub(crate) fn newest(&self, set: &str) -> Option<&SetCopy> {
        self.sets.get(set)?.iter().max_by_key(|copy| copy.sampled_at)
    }

    /// Returns the producer from which the fetch of a set is stuck, if there is one.
    pub(crate) fn stuck_on(&self, set: &str) -> Option<&Name> {
        let stuck = self.sets.get(set)?.iter().find(|copy| copy.pending_polls >= SET_STUCK_AFTER_POLLS)?;
        Some(&stuck.producer)
    }

    /// Returns how long before the last full poll `time` was; zero if `time` is later, or without a full poll.
    pub(crate) fn age_at_last_poll(&self, time: MonoTime) -> Duration {
        self.polled_at.map_or_default(|polled_at| polled_at - time)
    }

    /// Returns whether the next poll may show that a set is not stored.
    pub(crate) fn has_suspect_stores(&self) -> bool {
        self.maybe_unstored().next().is_some()
    }

    /// Returns the sets with a new sample that a policy has not stored.
    pub(crate) fn maybe_unstored(&self) -> impl Iterator<Item = &Arc<str>> {
        self.store_progress.values().flatten().filter(|(_, progress)| progress.is_suspect()).map(|(set, _)| set)
    }
}

/// Removes and returns a producer's copy.
fn take_copy(copies: &mut Vec<SetCopy>, producer: &str) -> Option<SetCopy> {
    let index = copies.iter().position(|copy| *copy.producer == *producer)?;
    Some(copies.swap_remove(index))
}

/// Returns a schema name that shares its memory with the previous copy, or with another set of the same poll.
fn intern_schema(schemas: &mut HashSet<Arc<str>>, name: &str, previous: Option<&SetCopy>) -> Arc<str> {
    let schema = match previous {
        Some(previous) if *previous.schema == *name => Arc::clone(&previous.schema),
        _ => schemas.get(name).cloned().unwrap_or_else(|| name.into()),
    };
    schemas.insert(Arc::clone(&schema));
    schema
}

/// Returns what a policy has stored of one set. If the daemon reports only a total, that total stands in for each set.
fn stored_of_set(stored: &PolicyStats, set: &str) -> Option<StoredSet> {
    match &stored.sets {
        Some(sets) => sets.get(set).copied(),
        None => Some(StoredSet { samples: stored.samples, ..StoredSet::default() }),
    }
}

/// Returns whether a set that should get a sample every `period` is overdue after `stalled_for` without one.
pub(crate) fn is_late(stalled_for: Duration, period: Duration) -> bool {
    stalled_for > 2 * period + LATE_MARGIN
}
