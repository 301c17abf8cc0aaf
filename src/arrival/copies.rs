//! The ledger of one aggregator: what looks have shown of the metric sets of its producers, and of what its storage
//! policies make of them.

use std::cmp::Ordering;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use regex::Regex;

use crate::agent::Collected;
use crate::cluster::Ticks;
use crate::ldmsd::observation::ObservedPolicy;
use crate::ldmsd::status::{CollectedSet, SetMemory, SetState, Stored, StoredSet};
use crate::notation::Name;
use crate::notation::shared::Dense;
use crate::notation::time::{MonoTime, WallTime};

/// A copy that so many looks in succession have found in the same fetch gets no samples any more.
const STUCK_LOOKS: u32 = 3;
/// Looks that are closer together may find the same fetch although it goes on: it takes up to 45 ms.
const APART: Duration = Duration::from_millis(100);
/// After so many answers in succession that show newer samples and no more rows, a metric set is not stored.
const BEHIND: u32 = 2;

#[derive(Debug, Default)]
pub struct SetCopies {
    /// By the name of the set. Several producers may offer the same.
    pub(super) sets: BTreeMap<Arc<str>, Vec<SetCopy>>,
    /// The metric sets that stand for a producer where a look has to be quick: one or two that get new samples.
    watched: BTreeMap<Name, Vec<Arc<str>>>,
    /// `None` if the daemon does not tell.
    pub memory: Option<SetMemory>,
    /// When the last look was taken, on maestro's clock.
    pub polled_at: Option<MonoTime>,
    /// The rows of each metric set, by storage policy.
    pub(super) rows: BTreeMap<Name, HashMap<Arc<str>, Row>>,
    /// Whether the daemon tells that of each set, not only of all together.
    pub(super) has_rows_by_set: bool,
}

#[derive(Debug)]
pub(super) struct Row {
    /// `None` if the policy takes no samples of the set.
    pub(super) stored: Option<StoredSet>,
    /// When the newest sample was taken that had arrived by the last answer.
    sampled_at: Option<WallTime>,
    /// In how many answers newer samples had arrived, and no more had been stored.
    behind: u32,
}

impl Row {
    /// Whether new samples arrive, and no rows are made of them.
    pub(super) fn is_missed(&self) -> bool {
        self.behind >= BEHIND
    }
}

/// The ready metric sets of a producer together, as a look has shown them.
#[derive(Debug, Default)]
pub struct ProducerProgress {
    /// Since when there has been no newer sample, on maestro's clock.
    pub since: MonoTime,
    /// After this time, the aggregator has fetched a new sample; `None` if that has not been seen.
    pub fetched_after: Option<MonoTime>,
    /// The first and the last of the sets that have had no newer sample since then.
    latest: Vec<Arc<str>>,
}

/// A metric set of one producer.
#[derive(Debug, Default)]
pub struct SetCopy {
    pub producer: Name,
    /// Empty as long as the aggregator does not know it.
    pub schema: Arc<str>,
    pub is_ready: bool,
    /// When its newest sample was taken, by the clock of the sampler.
    pub sampled_at: Option<WallTime>,
    /// The same, as the look before has shown it.
    pub previous_sample: Option<WallTime>,
    /// Since when looks have shown the same of it, on maestro's clock, and when the last look was.
    pub since: MonoTime,
    pub seen_at: MonoTime,
    /// The last look that did not show the newest sample yet; `None` if none has come since the first look.
    pub fetched_after: Option<MonoTime>,
    /// Whether the look before has shown it, too.
    pub is_known: bool,
    /// How many looks in succession have found the same fetch of it under way, which takes some milliseconds.
    pub pending_polls: u32,
}

impl SetCopy {
    /// The copy as a look shows it. `before` is how the last look has shown it.
    fn after(before: Option<SetCopy>, told: &CollectedSet, schema: Arc<str>, now: MonoTime) -> SetCopy {
        let (is_ready, sampled_at) = (told.state.is_ready(), WallTime::from_timestamp(told.sampled_us()));
        let is_fetching = told.state == SetState::Updating;
        let new = SetCopy {
            producer: told.producer.as_str().into(),
            schema,
            is_ready,
            sampled_at,
            previous_sample: None,
            since: now,
            seen_at: now,
            fetched_after: None,
            is_known: false,
            pending_polls: u32::from(is_fetching),
        };
        let Some(before) = before else { return new };
        let is_newer = before.is_ready && is_ready && before.sampled_at.is_some() && before.sampled_at < sampled_at;
        let fetched_after = if is_newer { Some(before.seen_at) } else { before.fetched_after };
        let new = SetCopy {
            producer: before.producer,
            previous_sample: before.sampled_at,
            fetched_after,
            is_known: true,
            ..new
        };
        if (before.is_ready, before.sampled_at) != (is_ready, sampled_at) {
            return new;
        }
        let is_too_soon = now < before.seen_at + APART;
        let before_looks = before.pending_polls.saturating_sub(u32::from(is_too_soon));
        SetCopy { since: before.since, pending_polls: if is_fetching { before_looks + 1 } else { 0 }, ..new }
    }

    /// When its samples are taken, if there is one every so often.
    pub fn ticks(&self, interval: Duration) -> Ticks {
        Ticks::through(self.sampled_at.unwrap_or(WallTime::ORIGIN), interval)
    }
}

impl ProducerProgress {
    fn add(&mut self, set: &Arc<str>, copy: &SetCopy) {
        // A copy that is seen for the first time may have stood still before.
        let has_moved = copy.fetched_after.is_some();
        let later = if has_moved { copy.since.cmp(&self.since) } else { self.since.cmp(&copy.since) };
        let is_latest = (has_moved, later).cmp(&(self.fetched_after.is_some(), Ordering::Equal));
        if self.latest.is_empty() || is_latest.is_gt() {
            self.since = copy.since;
            self.latest = vec![Arc::clone(set)];
        } else if is_latest.is_eq() {
            self.latest.truncate(1);
            self.latest.push(Arc::clone(set));
        }
        self.fetched_after = self.fetched_after.max(copy.fetched_after);
    }
}

impl SetCopies {
    /// Takes in what the aggregator has told, and says what that shows of each producer that has a ready set.
    pub fn record(&mut self, collected: Collected, now: MonoTime) -> BTreeMap<Name, ProducerProgress> {
        let mut former = match &collected.of {
            None => std::mem::take(&mut self.sets),
            Some(asked) => asked.iter().filter_map(|set| self.sets.remove_entry(&**set)).collect(),
        };
        let mut shown: BTreeMap<Name, ProducerProgress> = BTreeMap::new();
        let mut shared: HashSet<Arc<str>> = HashSet::new();
        for set in collected.sets {
            let known = former.get_key_value(set.instance.as_str()).map(|(name, _)| Arc::clone(name));
            let name = known.unwrap_or_else(|| set.instance.as_str().into());
            let before = former.get_mut(&name).and_then(|copies| {
                let place = copies.iter().position(|copy| *copy.producer == *set.producer)?;
                Some(copies.swap_remove(place))
            });
            let schema = before.as_ref().filter(|before| *before.schema == *set.schema).map_or_else(
                || shared.get(set.schema.as_str()).cloned().unwrap_or_else(|| set.schema.as_str().into()),
                |before| Arc::clone(&before.schema),
            );
            shared.insert(Arc::clone(&schema));
            let copy = SetCopy::after(before, &set, schema, now);
            if copy.is_ready {
                shown.entry(copy.producer.clone()).or_default().add(&name, &copy);
            }
            match self.sets.entry(name) {
                // Nearly all sets have one copy here, and a list that grows takes room for four.
                Entry::Vacant(place) => drop(place.insert(vec![copy])),
                Entry::Occupied(mut copies) => copies.get_mut().push(copy),
            }
        }
        if collected.of.is_none() {
            self.sets = std::mem::take(&mut self.sets).dense();
            (self.memory, self.polled_at) = (collected.memory, Some(now));
            self.watched.retain(|producer, _| shown.contains_key(producer));
        }
        for (producer, shown) in &mut shown {
            self.watch(producer, shown, collected.of.is_none());
        }
        shown
    }

    /// Chooses the sets that stand for a producer. They stay the same as long as they get new samples.
    fn watch(&mut self, producer: &Name, shown: &mut ProducerProgress, is_of_all: bool) {
        let latest = std::mem::take(&mut shown.latest);
        let is_latest = |copy: &SetCopy| copy.since == shown.since;
        let is_kept = !is_of_all || self.watched(producer).any(|(_, copy)| is_latest(copy));
        let sets = self.watched.remove(producer).filter(|_| is_kept).unwrap_or(latest);
        self.watched.insert(producer.clone(), sets);
    }

    /// The metric sets that stand for a producer.
    pub fn watched(&self, producer: &Name) -> impl Iterator<Item = (&Arc<str>, &SetCopy)> {
        let sets = self.watched.get(producer).into_iter().flatten();
        sets.filter_map(move |set| Some((set, self.sets.get(set)?.iter().find(|copy| copy.producer == *producer)?)))
    }

    /// The copy of a set that has the newest sample.
    pub fn newest(&self, set: &str) -> Option<&SetCopy> {
        self.sets.get(set)?.iter().max_by_key(|copy| copy.sampled_at)
    }

    /// Forgets which fetches from a producer seemed to hang.
    pub fn reset_pending_fetches(&mut self, producer: &Name) {
        for set in self.watched.get(producer).into_iter().flatten() {
            let copies = self.sets.get_mut(set).into_iter().flatten();
            copies.filter(|copy| copy.producer == *producer).for_each(|copy| copy.pending_polls = 0);
        }
    }

    /// Takes in what the aggregator has told of its running `policies`, after its metric sets. One that has stored nothing
    /// may be missing.
    pub fn record_stored(&mut self, policies: &BTreeMap<Name, ObservedPolicy>, stored: &BTreeMap<Name, Stored>) {
        let mut former = std::mem::take(&mut self.rows);
        self.has_rows_by_set = stored.values().any(|stored| stored.sets.is_some());
        for policy in policies.values().filter(|policy| policy.running) {
            let is_for = selection(policy.schema.as_deref(), policy.regex.as_deref(), &policy.producers);
            let before = former.remove(&policy.name).unwrap_or_default();
            let told = stored.get(&policy.name);
            let row = |(set, &SetCopy { sampled_at, .. }): (&Arc<str>, &SetCopy)| {
                let stored = told.and_then(|told| match &told.sets {
                    Some(sets) => sets.get(&**set).copied(),
                    None => Some(StoredSet { samples: told.samples, ..StoredSet::default() }),
                });
                let samples = |stored: Option<StoredSet>| stored.map_or(0, |stored| stored.samples);
                let behind = match before.get(set) {
                    Some(row) if samples(row.stored) != samples(stored) => 0,
                    Some(row) => row.behind + u32::from(row.sampled_at.is_some() && sampled_at > row.sampled_at),
                    None => 0,
                };
                (Arc::clone(set), Row { stored, sampled_at, behind })
            };
            let arriving = self.all().filter(|(_, copy)| copy.is_ready && is_for(&copy.schema, &copy.producer));
            let rows = arriving.map(row).collect();
            self.rows.insert(policy.name.clone(), rows);
        }
    }

    /// Returns how long before the last full poll `time` was; zero if `time` is later, or without a full poll.
    pub fn age_at_last_poll(&self, time: MonoTime) -> Duration {
        self.polled_at.map_or(Duration::ZERO, |polled_at| polled_at - time)
    }

    /// Whether the next look may show that a set is not stored.
    pub fn has_suspect_rows(&self) -> bool {
        self.rows.values().flat_map(HashMap::values).any(|row| row.behind > 0)
    }

    pub fn all(&self) -> impl Iterator<Item = (&Arc<str>, &SetCopy)> {
        self.sets.iter().flat_map(|(name, copies)| copies.iter().map(move |copy| (name, copy)))
    }

    /// The producer whose copy of a set is being fetched for good.
    pub fn stuck_on(&self, set: &str) -> Option<&Name> {
        let mut copies = self.sets.get(set)?.iter();
        copies.find(|copy| copy.pending_polls >= STUCK_LOOKS).map(|copy| &copy.producer)
    }
}

/// Whether a storage policy is for the metric sets of a schema and a producer.
pub(super) fn selection(
    schema: Option<&str>,
    regex: Option<&str>,
    producers: &[String],
) -> impl Fn(&str, &str) -> bool {
    let regex = regex.filter(|_| schema.is_none()).and_then(|regex| Regex::new(regex).ok());
    let schema = schema.map(str::to_owned);
    let from: Vec<Regex> = producers.iter().filter_map(|regex| Regex::new(regex).ok()).collect();
    let is_for_all = producers.is_empty();
    move |found, producer| {
        (schema.as_deref() == Some(found) || regex.as_ref().is_some_and(|regex| regex.is_match(found)))
            && (is_for_all || from.iter().any(|regex| regex.is_match(producer)))
    }
}
