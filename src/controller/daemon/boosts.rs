//! Runs the boosts of one daemon ([`crate::controller::first_fetch`]).
//!
//! A daemon looks a set up only at an updater's tick, and does not update the set during its first second
//! ([`crate::ldmsd::operations::ticks`]). The regular updaters alone would therefore miss a sample.
//!
//! A boost is *pending* until the missed tick of its sets ([`ExactTiming`]), or starts at once if that is unknown. It
//! runs until its sets have a sample, or make no more progress.

mod boost;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use self::boost::{Boost, RegularUpdater};
use crate::agent::Scope;
use crate::config::model::Updater;
use crate::controller::facts::boost_request::{BoostKind, BoostRequest};
use crate::controller::facts::update_schedule::ExactTiming;
use crate::desired::BoostConfig;
use crate::ldmsd::Observation;
use crate::ldmsd::status::CollectedSet;
use crate::util::time::{earlier, times};
use crate::util::{MonoTime, Name, Now};

/// The time between two queries for the samples of boosted sets.
const SAMPLE_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The additional pause for each set in a response, so that a large aggregator has time for other work.
const PAUSE_PER_LISTED_SET: Duration = Duration::from_micros(100);
/// Up to this number of sets are queried by name. A daemon scans all its producers for each name.
const MAX_SETS_BY_NAME: usize = 50;

/// The boosts of one daemon.
#[derive(Debug, Default)]
pub(in crate::controller) struct Boosts {
    active: Vec<Boost>,
    /// The number of boosts so far, which makes their names unique.
    created: u64,
    next_poll_at: MonoTime,
}

impl Boosts {
    /// Adds boosts for the requested sets that `updaters` fetch.
    pub(super) fn add(&mut self, updaters: &[Updater], timing: &ExactTiming, request: &BoostRequest, now: Now) {
        let start_of = |updater: &Updater| {
            let missed_tick = request.served_until.and_then(|until| timing.missed_tick(updater, until));
            now.mono + missed_tick.map_or(Duration::ZERO, |tick| tick - now.wall)
        };
        let regular: Vec<_> = updaters.iter().map(|updater| (RegularUpdater::of(updater), start_of(updater))).collect();
        // Producers share a boost if they have the same updaters, and these need it at the same time.
        let mut shared: BTreeMap<(MonoTime, Vec<usize>), BTreeSet<Name>> = BTreeMap::new();
        for producer in &request.producers {
            let mut by_start: BTreeMap<MonoTime, Vec<usize>> = BTreeMap::new();
            for (index, (updater, starts_at)) in regular.iter().enumerate() {
                if updater.may_include(producer) {
                    by_start.entry(*starts_at).or_default().push(index);
                }
            }
            for key in by_start {
                shared.entry(key).or_default().insert(producer.clone());
            }
        }
        for ((starts_at, indices), producers) in shared {
            let next_fetch = |index: &usize| timing.next_fetch(&updaters[*index], request.served_until?);
            let first_fetch = indices.iter().map(next_fetch).min().flatten();
            let updaters = indices.into_iter().map(|index| regular[index].0.clone()).collect();
            // The time keeps the name apart from any boost that an earlier maestro has left behind.
            let name = format!("{}{}-{}", BoostConfig::PREFIX, now.wall.as_millis(), self.created + 1);
            let Some(mut boost) = Boost::new(name.into(), updaters, producers, request, starts_at) else { continue };
            boost.is_deferred = !boost.is_due(now.mono);
            boost.overdue_at = first_fetch.map_or(starts_at, |tick| now.mono + (tick - now.wall));
            self.created += 1;
            // All moves of one interval start their boosts at the same tick.
            match self.active.iter_mut().find(|pending| pending.can_absorb(&boost, now.mono)) {
                Some(pending) => pending.absorb(boost),
                None => self.active.push(boost),
            }
        }
    }

    /// Starts the pending boosts now. Returns whether there were any.
    pub(super) fn start_pending(&mut self, now: MonoTime) -> bool {
        let has_pending = self.active.iter().any(|boost| !boost.is_due(now));
        self.active.iter_mut().for_each(|boost| boost.start_by(now));
        has_pending
    }

    /// Ends the boosts that await new copies from this producer alone. Returns whether there were any.
    pub(super) fn withdraw(&mut self, producer: &Name) -> bool {
        let count = self.active.len();
        self.active.retain(|boost| boost.kind == BoostKind::Probe || boost.config().producers.iter().ne([producer]));
        self.active.len() < count
    }

    /// Ends the boosts that have timed out, and returns those that the daemon should run now.
    pub(super) fn poll(&mut self, observed: &Observation, now: MonoTime) -> Vec<BoostConfig> {
        self.active.iter_mut().for_each(|boost| boost.observe(observed, now));
        self.active.retain(|boost| now < boost.deadline());
        self.active.iter().filter(|boost| boost.is_due(now)).map(|boost| boost.config().clone()).collect()
    }

    /// Returns the query for the samples of the boosted sets, if it is due.
    pub(super) fn take_query(&mut self, observed: &Observation, now: MonoTime) -> Option<Scope> {
        if now < self.next_query_at()? {
            return None;
        }
        let mut names = Some(BTreeSet::new());
        for boost in self.active.iter_mut().filter(|boost| boost.first_fetch_at().is_some_and(|time| time <= now)) {
            boost.is_queried = true;
            names = names.zip(boost.set_names(observed, MAX_SETS_BY_NAME)).map(|(all, own)| &all | &own);
        }
        self.next_poll_at = now + SAMPLE_POLL_INTERVAL;
        Some(match names.filter(|names| names.len() <= MAX_SETS_BY_NAME) {
            Some(names) => Scope { samples: names.into_iter().collect(), ..Scope::default() },
            None => Scope { all_samples: true, ..Scope::default() },
        })
    }

    /// Takes in the response to [`Self::take_query`]. Returns the producers of the boosts that have ended.
    pub(super) fn record_samples(&mut self, sets: &[CollectedSet], now: MonoTime) -> BTreeSet<Name> {
        self.next_poll_at = self.next_poll_at.max(now + times(PAUSE_PER_LISTED_SET, sets.len()));
        let has_ended = |boost: &mut Boost| std::mem::take(&mut boost.is_queried) && boost.record_samples(sets, now);
        let ended = self.active.extract_if(.., has_ended).filter(|boost| boost.kind != BoostKind::Probe);
        ended.flat_map(|boost| boost.config().producers.clone()).collect()
    }

    /// Returns when a query for samples is next due; `None` while no boost runs.
    pub(super) fn next_query_at(&self) -> Option<MonoTime> {
        Some(self.active.iter().filter_map(Boost::first_fetch_at).min()?.max(self.next_poll_at))
    }

    /// Returns when a boost starts or times out.
    pub(super) fn next_deadline(&self, now: MonoTime) -> Option<MonoTime> {
        let starts = self.active.iter().map(Boost::starts_at).filter(|starts_at| now < *starts_at);
        earlier(starts.min(), self.active.iter().map(Boost::deadline).min())
    }

    /// Returns when a boost for all sets of a producer starts, or has started.
    pub(super) fn start_for_all_sets(&self, producer: &Name) -> Option<MonoTime> {
        self.of_new_copies(producer).filter(|boost| boost.is_for_all_sets()).map(Boost::starts_at).min()
    }

    /// Returns when the earliest boost for a producer starts, or has started.
    pub(in crate::controller) fn start_for(&self, producer: &Name) -> Option<MonoTime> {
        self.of_new_copies(producer).map(Boost::starts_at).min()
    }

    /// Like [`Self::start_for`], but only for boosts that await one of `sets`.
    pub(in crate::controller) fn start_for_sets(&self, producer: &Name, sets: &[&str]) -> Option<MonoTime> {
        self.of_new_copies(producer).filter(|boost| boost.awaits_any(sets)).map(Boost::starts_at).min()
    }

    /// Returns whether a boost for a producer has had to wait for a tick, or still has to.
    pub(in crate::controller) fn is_deferred(&self, producer: &Name) -> bool {
        self.of_new_copies(producer).any(|boost| boost.is_deferred)
    }

    /// Returns whether a new copy of a metric set is overdue for its first sample.
    pub(in crate::controller) fn has_overdue_copies(&self, now: MonoTime) -> bool {
        self.active.iter().any(|boost| boost.kind != BoostKind::Probe && boost.overdue_at <= now)
    }

    pub(super) fn is_any_due(&self, now: MonoTime) -> bool {
        self.active.iter().any(|boost| boost.is_due(now))
    }

    pub(in crate::controller) fn len(&self) -> usize {
        self.active.len()
    }

    pub(super) fn clear(&mut self) {
        self.active.clear();
    }

    fn of_new_copies(&self, producer: &Name) -> impl Iterator<Item = &Boost> {
        let all = self.active.iter().filter(|boost| boost.kind != BoostKind::Probe);
        all.filter(move |boost| boost.config().producers.contains(producer))
    }
}
