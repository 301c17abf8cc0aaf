//! One boost: which metric sets it fetches, how often, and when it has done its job.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use crate::config::model::{Coverage, SetMatch, Updater, parse_share_name};
use crate::controller::facts::boost_request::{BoostKind, BoostRequest};
use crate::controller::facts::update_schedule::{ASSUMED_SETS_PER_PRODUCER, slowest_interval};
use crate::desired::{BoostConfig, JUST_MORE_THAN_A_SECOND_US, boost_interval_us, sets_by_name};
use crate::ldmsd::Observation;
use crate::ldmsd::status::CollectedSet;
use crate::ldmsd::timing::{CONNECT_TIME, SETTLING_TIME, TICK_TIME};
use crate::util::time::micros;
use crate::util::{MonoTime, Name};

/// A boost gives up on its remaining sets if none has advanced for this long, and for two of its ticks. They may belong
/// to a daemon that is down, or may not have been sampled yet.
const STALL_TIMEOUT: Duration = CONNECT_TIME.saturating_add(SETTLING_TIME).saturating_add(Duration::from_secs(1));
/// How long a daemon may take to start a boost, or to report its progress. A busy daemon takes seconds, and a refusal
/// must not be retried forever.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(15);
/// With more sets than this, a boost selects the same sets as the regular updaters. A long regular expression costs a
/// daemon more than some unnecessary updates ([`crate::ldmsd::operations::updaters`]).
const MAX_NAMED_SETS: usize = 500;
/// From this number of new producers on, a boost ticks at [`MIN_BULK_INTERVAL`]. New producers have no gap to shorten,
/// and all hosts are busy when a large cluster starts.
const MIN_BULK_PRODUCERS: usize = 100;
/// The shortest interval for many new or returning sets. A set is looked up at one tick, and updated at the second tick
/// after that.
const MIN_BULK_INTERVAL: Duration = Duration::from_micros(JUST_MORE_THAN_A_SECOND_US / 2);

/// An updater from the configuration.
#[derive(Debug, Clone)]
pub(super) struct RegularUpdater {
    updater: Updater,
    /// The producers and sets of the updater; `None` if only the daemon can evaluate its expressions.
    coverage: Option<Arc<Coverage>>,
}

impl RegularUpdater {
    pub(super) fn of(updater: &Updater) -> RegularUpdater {
        RegularUpdater { updater: updater.clone(), coverage: Coverage::of(updater).map(Arc::new) }
    }

    pub(super) fn may_include(&self, producer: &Name) -> bool {
        self.coverage.as_ref().is_none_or(|coverage| coverage.has(producer))
    }

    fn may_fetch(&self, instance: &str, schema: &str) -> bool {
        self.coverage.as_ref().is_none_or(|coverage| coverage.may_fetch(instance, schema))
    }
}

#[derive(Debug)]
pub(super) struct Boost {
    config: BoostConfig,
    pub(super) kind: BoostKind,
    /// The regular updaters that the boost stands in for.
    updaters: Vec<RegularUpdater>,
    /// The sets to fetch; empty for all sets of the producers.
    sets: BTreeSet<String>,
    /// The number of sets of the producers.
    offered: usize,
    starts_at: MonoTime,
    /// `starts_at` is a missed tick that was still ahead when the boost was requested.
    pub(super) is_deferred: bool,
    /// When the old copies of the sets would have been fetched next. Upstream of the stores, a boost starts earlier.
    pub(super) overdue_at: MonoTime,
    /// Since when the daemon runs the updater.
    running_since: Option<MonoTime>,
    /// The most steps that the sets have taken together: each is offered, looked up, and fetched.
    progress: usize,
    progressed_at: MonoTime,
    /// The query in flight covers this boost.
    pub(super) is_queried: bool,
}

impl Boost {
    /// Returns a boost for `producers`, which all have the same regular `updaters`; `None` if it would gain nothing.
    pub(super) fn new(
        name: Name,
        updaters: Vec<RegularUpdater>,
        producers: BTreeSet<Name>,
        request: &BoostRequest,
        starts_at: MonoTime,
    ) -> Option<Boost> {
        let requested = request.sets.iter();
        let fetched = requested.filter(|(set, schema)| updaters.iter().any(|updater| updater.may_fetch(set, schema)));
        let sets: BTreeSet<String> = fetched.map(|(set, _)| set.clone()).collect();
        if sets.is_empty() && !request.sets.is_empty() {
            return None;
        }
        let mut boost = Boost {
            offered: request.offered.unwrap_or(producers.len() * ASSUMED_SETS_PER_PRODUCER),
            config: BoostConfig { name, producers, sets: Vec::new(), interval_us: 0 },
            kind: request.kind,
            updaters,
            sets,
            starts_at,
            is_deferred: false,
            overdue_at: starts_at,
            running_since: None,
            progress: 0,
            progressed_at: starts_at,
            is_queried: false,
        };
        boost.choose_sets_and_interval();
        // A boost that is hardly faster than the regular updaters is not worth its cost.
        let regular_interval = slowest_interval(boost.updaters.iter().map(|regular| &regular.updater));
        (regular_interval > 2 * boost.interval()).then_some(boost)
    }

    fn choose_sets_and_interval(&mut self) {
        let is_named = !self.sets.is_empty() && (self.sets.len() <= MAX_NAMED_SETS || self.has_share());
        let named = if is_named { self.sets.len() } else { 0 };
        let is_bulk = match self.kind {
            BoostKind::Start => self.config.producers.len() >= MIN_BULK_PRODUCERS,
            BoostKind::Return => (if self.sets.is_empty() { self.offered } else { self.sets.len() }) > MAX_NAMED_SETS,
            BoostKind::Move | BoostKind::UnknownSets | BoostKind::Probe => false,
        };
        let min_interval_us = if is_bulk { micros(MIN_BULK_INTERVAL).cast_signed() } else { 0 };
        self.config.interval_us = boost_interval_us(named, self.offered.max(self.sets.len())).max(min_interval_us);
        self.config.sets = if is_named { sets_by_name(&self.sets) } else { self.regular_matches() };
    }

    /// Returns a match list for the sets of the regular updaters. An empty list matches all.
    fn regular_matches(&self) -> Vec<SetMatch> {
        if self.updaters.iter().any(|regular| regular.updater.sets.is_empty()) {
            return Vec::new();
        }
        self.updaters.iter().flat_map(|regular| regular.updater.sets.iter().cloned()).collect()
    }

    /// Returns whether a producer is a share (one part of a split sampler), which must not fetch the other shares' sets.
    fn has_share(&self) -> bool {
        self.config.producers.iter().any(|producer| parse_share_name(producer).is_some())
    }

    fn interval(&self) -> Duration {
        Duration::from_micros(self.config.interval_us.unsigned_abs())
    }

    pub(super) fn config(&self) -> &BoostConfig {
        &self.config
    }

    /// Returns whether this pending boost can do the job of `other` too.
    pub(super) fn can_absorb(&self, other: &Boost, now: MonoTime) -> bool {
        let names =
            |boost: &Boost| -> Vec<Name> { boost.updaters.iter().map(|each| each.updater.name.clone()).collect() };
        // The two clocks are read one after the other, so the same tick can map to slightly different times.
        let is_same_tick = (self.starts_at - other.starts_at).max(other.starts_at - self.starts_at) < TICK_TIME;
        !self.is_due(now)
            && !other.is_due(now)
            && is_same_tick
            && (self.kind, self.is_for_all_sets()) == (other.kind, other.is_for_all_sets())
            && !self.has_share()
            && !other.has_share()
            && names(self) == names(other)
    }

    pub(super) fn absorb(&mut self, other: Boost) {
        if !other.config.producers.is_subset(&self.config.producers) {
            self.offered += other.offered;
        }
        self.overdue_at = self.overdue_at.min(other.overdue_at);
        self.config.producers.extend(other.config.producers);
        self.sets.extend(other.sets);
        self.choose_sets_and_interval();
    }

    pub(super) fn starts_at(&self) -> MonoTime {
        self.starts_at
    }

    pub(super) fn is_due(&self, now: MonoTime) -> bool {
        self.starts_at <= now
    }

    pub(super) fn start_by(&mut self, time: MonoTime) {
        if time < self.starts_at {
            (self.starts_at, self.progressed_at) = (time, time);
        }
    }

    pub(super) fn is_for_all_sets(&self) -> bool {
        self.sets.is_empty()
    }

    pub(super) fn awaits_any(&self, sets: &[&str]) -> bool {
        self.is_for_all_sets() || sets.iter().any(|set| self.sets.contains(*set))
    }

    /// Records whether the daemon runs the updater. It is removed for a moment while producers are stopped.
    pub(super) fn observe(&mut self, observed: &Observation, now: MonoTime) {
        let is_running = observed.updaters.get(&self.config.name).is_some_and(|updater| updater.running);
        self.running_since = is_running.then(|| self.running_since.unwrap_or(now));
    }

    /// Returns when the updater can first have fetched a new copy; `None` while it does not run.
    pub(super) fn first_fetch_at(&self) -> Option<MonoTime> {
        Some(self.running_since? + SETTLING_TIME + 2 * TICK_TIME)
    }

    /// Returns when the boost ends if the daemon does not cooperate.
    pub(super) fn deadline(&self) -> MonoTime {
        self.progressed_at + self.stall_timeout() + RESPONSE_TIMEOUT
    }

    fn stall_timeout(&self) -> Duration {
        STALL_TIMEOUT + 2 * self.interval()
    }

    /// Returns the names of the sets to query; `None` if they are unknown, or certainly more than `limit`.
    pub(super) fn set_names(&self, observed: &Observation, limit: usize) -> Option<BTreeSet<String>> {
        if !self.is_for_all_sets() {
            return (self.sets.len() <= limit).then(|| self.sets.clone());
        }
        if self.config.producers.len() > limit {
            return None;
        }
        let mut names = BTreeSet::new();
        for producer in &self.config.producers {
            let sets = observed.producers.get(producer).map(|found| &found.sets).filter(|sets| !sets.is_empty())?;
            names.extend(sets.iter().map(|set| set.instance.clone()));
        }
        self.kind.knows_its_sets().then_some(names)
    }

    /// Takes in the daemon's sets. Returns whether the boost is over.
    pub(super) fn record_samples(&mut self, listed: &[CollectedSet], now: MonoTime) -> bool {
        let mut progress = 0;
        let mut sampled = HashSet::new();
        let mut is_sampled_by_producer: HashMap<&str, bool> = HashMap::new();
        let producers: HashSet<&str> = self.config.producers.iter().map(Name::as_str).collect();
        for set in listed.iter().filter(|set| producers.contains(set.producer.as_str()) && self.selects(set)) {
            let has_sample = set.state.is_ready() && set.sampled_us() > 0;
            progress += 1 + usize::from(set.state.is_ready()) + usize::from(has_sample);
            *is_sampled_by_producer.entry(&set.producer).or_insert(true) &= has_sample;
            if has_sample {
                sampled.insert(&set.instance);
            }
        }
        if progress > self.progress {
            (self.progress, self.progressed_at) = (progress, now);
        }
        let is_complete = if self.is_for_all_sets() {
            self.config.producers.iter().all(|producer| is_sampled_by_producer.get(producer.as_str()) == Some(&true))
        } else {
            sampled.len() == self.sets.len()
        };
        let idle_since = self.progressed_at.max(self.running_since.unwrap_or(now));
        (is_complete && self.kind.knows_its_sets()) || now >= idle_since + self.stall_timeout()
    }

    fn selects(&self, set: &CollectedSet) -> bool {
        if self.is_for_all_sets() {
            self.updaters.iter().any(|updater| updater.may_fetch(&set.instance, &set.schema))
        } else {
            self.sets.contains(&set.instance)
        }
    }
}
