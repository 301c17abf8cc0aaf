//! Runs the boosts of one daemon ([`crate::controller::first_fetch`]).
//!
//! A daemon looks a set up only at an updater's tick, and does not update the set during its first second
//! ([`crate::ldmsd::operations::ticks`]). The regular updaters alone would therefore miss a sample.
//!
//! A boost is *pending* until the missed tick of its sets ([`ExactTiming`]), or starts at once if that is unknown. It
//! runs until its sets have a sample, or make no more progress. A silence of the daemon restarts its timeouts, and
//! slows it down ([`pace`]).
//!
//! A regular updater that starts between a multiple of its interval and its offset skips that tick. A boost that ends
//! before the skipped tick is repeated then. For push updaters, see [`bridges`].

mod boost;
mod bridges;
mod pace;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use self::boost::{Boost, RegularUpdater};
use self::bridges::Bridges;
use self::pace::{FEW_SETS, JUST_MORE_THAN_A_SECOND, Volume, interval_for};
use crate::agent::Scope;
use crate::config::model::Updater;
use crate::controller::facts::boost_request::{BoostKind, BoostRequest};
use crate::controller::facts::update_schedule::ExactTiming;
use crate::controller::facts::view::offered_sets;
use crate::desired::{BoostConfig, boosts_in};
use crate::ldmsd::Observation;
use crate::ldmsd::observation::ObservedUpdater;
use crate::ldmsd::status::CollectedSet;
use crate::util::time::times;
use crate::util::{MonoTime, Name, Now, WallTime};

/// The time between two queries for the samples of a few boosted sets.
const SAMPLE_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The additional pause for each set in a response, so that a large aggregator has time for other work.
const PAUSE_PER_LISTED_SET: Duration = Duration::from_micros(100);
/// Up to this number of sets are queried by name. A daemon scans all its producers for each name.
const MAX_SETS_BY_NAME: usize = 50;

/// The size and the state of the producers that a daemon's boosts fetch from.
#[derive(Debug, Default)]
pub(crate) struct BoostSources {
    /// The estimated number of each producer's metric sets.
    pub(crate) sets: BTreeMap<Name, usize>,
    /// The producers whose estimate rests on no observation.
    pub(crate) uncounted: BTreeSet<Name>,
    /// The producers that are aggregators, and are silent or still run a boost themselves.
    pub(crate) busy: BTreeSet<Name>,
    /// The producers that may offer sets in a handover, which another member of the daemon's group still collects.
    pub(crate) overlapping: BTreeSet<Name>,
}

/// The boosts of one daemon.
#[derive(Debug, Default)]
pub(crate) struct Boosts {
    active: Vec<Boost>,
    bridges: Bridges,
    /// The number of boosts so far, which makes their names unique.
    created: u64,
    /// The temporary updaters that ran at the last poll.
    running: BTreeSet<Name>,
    next_poll_at: MonoTime,
    /// When the daemon last started a regular updater.
    regular_started_at: Option<WallTime>,
    exit: Option<ExitStage>,
}

/// How far a clean stop of maestro has got.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ExitStage {
    /// No boost waits for its tick. Those of a start or an overlap end, and the others may finish.
    Finishing,
    /// Only the boosts stay whose end would lose a sample, at a slow pace.
    Leaving,
}

impl Boosts {
    /// Adds boosts for the requested sets that `updaters` fetch.
    pub(super) fn add(&mut self, updaters: &[Updater], timing: &ExactTiming, request: &BoostRequest, now: Now) {
        let start_of = |updater: &Updater| {
            let missed_tick = request.served_until.and_then(|until| timing.missed_tick(updater, until));
            now.mono + missed_tick.map_or_default(|tick| tick - now.wall)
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
            let name = boost_name(self.created + 1, now);
            let Some(mut boost) = Boost::new(name, updaters, producers, request, timing, starts_at) else { continue };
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

    /// Applies a stage of the exit, from the next poll on. Returns whether the stage is new.
    pub(super) fn set_exit(&mut self, stage: ExitStage) -> bool {
        self.exit.replace(stage) != Some(stage)
    }

    pub(super) fn is_exiting(&self) -> bool {
        self.exit.is_some()
    }

    /// Ends the boosts that await new copies from this producer alone. Returns whether there were any.
    pub(super) fn withdraw(&mut self, producer: &Name) -> bool {
        let count = self.active.len();
        self.active.retain(|boost| boost.kind == BoostKind::Probe || boost.config().producers.iter().ne([producer]));
        self.active.len() < count
    }

    /// Slows the running boosts down, because the daemon has fallen silent under them.
    pub(super) fn slow_down(&mut self, silent_since: MonoTime) {
        self.active.iter_mut().for_each(|boost| boost.slow_down(silent_since));
        self.bridges.slow_down();
    }

    /// Restarts the timeouts of the boosts after a silence of the daemon.
    pub(super) fn resume(&mut self, now: MonoTime) {
        self.active.iter_mut().for_each(|boost| boost.resume(now));
    }

    /// Keeps the boosts for some producers only.
    pub(super) fn retain_producers(&mut self, keep: impl Fn(&Name) -> bool) {
        self.active.retain_mut(|boost| boost.retain_producers(&keep));
    }

    pub(super) fn on_regular_updater_started(&mut self, now: WallTime) {
        self.regular_started_at = Some(now);
    }

    pub(super) fn regular_started_at(&self) -> Option<WallTime> {
        self.regular_started_at
    }

    /// Bridges the pushes that the stop of an updater will cancel. Returns whether that takes new temporary updaters.
    pub(super) fn prepare_stop(&mut self, stopped: &ObservedUpdater, observed: &Observation, now: Now) -> bool {
        let new_name = || {
            self.created += 1;
            boost_name(self.created, now)
        };
        self.bridges.prepare_stop(stopped, observed, new_name, now.mono)
    }

    /// `hints_matter` says whether an `auto` updater downstream follows this daemon's update hints.
    pub(super) fn poll_bridges(&mut self, observed: &Observation, hints_matter: bool, timing: &ExactTiming, now: Now) {
        self.bridges.set_sampling_interval(timing.shortest_interval().unwrap_or_default());
        if self.exit == Some(ExitStage::Leaving) {
            self.bridges.slow_down();
        }
        let new_name = || {
            self.created += 1;
            boost_name(self.created, now)
        };
        self.bridges.poll(observed, hints_matter, new_name, now);
    }

    /// Returns until when the stop of an updater waits for the temporary updaters of [`Self::prepare_stop`].
    pub(super) fn bridge_awaited_until(
        &self,
        stopped: &Name,
        observed: &Observation,
        now: MonoTime,
    ) -> Option<MonoTime> {
        self.bridges.awaited_until(stopped, observed, now)
    }

    /// Ends the boosts that have timed out or would gain nothing, and paces the others. Returns whether one has ended.
    pub(super) fn poll(&mut self, observed: &Observation, sources: &BoostSources, now: Now) -> bool {
        let count = self.active.len();
        let sets_of = |producer: &Name| {
            let listed = observed.producers.get(producer).map_or(0, |found| found.sets.len());
            listed.max(sources.sets.get(producer).copied().unwrap_or(0))
        };
        for boost in &mut self.active {
            boost.count_sets(sets_of);
            boost.set_selective(!boost.config().producers.is_disjoint(&sources.overlapping));
            if self.exit.is_some() {
                boost.start_by(now.mono);
            }
            if boost.is_due(now.mono) && !boost.config().producers.is_disjoint(&sources.busy) {
                boost.await_upstream(now.mono);
            }
        }
        self.active.retain(|boost| now.mono < boost.deadline() && boost.is_worthwhile());

        match self.exit {
            Some(ExitStage::Finishing) => {
                self.active.retain(|boost| !matches!(boost.kind, BoostKind::Start | BoostKind::Overlap { .. }));
            }
            Some(ExitStage::Leaving) => self.active.retain(Boost::owes_first_fetch),
            None => {}
        }
        let has_ended = self.active.len() < count;
        self.rename_stopped(observed, now);
        self.issue_due(sources, now);
        self.active.iter_mut().for_each(|boost| boost.observe(observed, now.mono));
        has_ended
    }

    /// Gives a new name to each boost whose updater has been stopped, so that it can resume before that is deleted.
    fn rename_stopped(&mut self, observed: &Observation, now: Now) {
        let running = boosts_in(observed).filter(|found| found.running).map(|found| found.name.clone()).collect();
        let ran = std::mem::replace(&mut self.running, running);
        for name in self.active.iter_mut().map(Boost::name_mut).chain(self.bridges.names_mut()) {
            if ran.contains(name) && !self.running.contains(name) {
                self.created += 1;
                *name = boost_name(self.created, now);
            }
        }
    }

    /// Gives each boost that is due its interval.
    fn issue_due(&mut self, sources: &BoostSources, now: Now) {
        let mut new_name = || {
            self.created += 1;
            boost_name(self.created, now)
        };
        let mut due: Vec<&mut Boost> = self.active.iter_mut().filter(|boost| boost.is_due(now.mono)).collect();
        let in_small_boosts: usize =
            due.iter().map(|boost| boost.fetched_sets()).filter(|sets| *sets <= FEW_SETS).sum();
        let volume_of = |boost: &Boost| {
            if self.exit == Some(ExitStage::Leaving) {
                Volume::Lasting
            } else if boost.kind != BoostKind::Probe && boost.fetched_sets().max(in_small_boosts) > FEW_SETS {
                Volume::Many
            } else if boost.is_for_all_sets() && !boost.config().producers.is_disjoint(&sources.uncounted) {
                Volume::Unknown
            } else {
                Volume::Few
            }
        };
        let alone: Vec<(Duration, Duration)> = due
            .iter_mut()
            .map(|boost| (boost.paced_interval(volume_of(boost), now.wall), boost.work_per_tick()))
            .collect();
        for (boost, (own, _)) in due.into_iter().zip(&alone) {
            // A slower boost adds only a part of its work to each of these ticks.
            let work =
                alone.iter().map(|(interval, work)| work.mul_f64(own.div_duration_f64(*interval).min(1.0))).sum();
            boost.issue(interval_for(work).max(*own), volume_of(boost), &mut new_name, now.mono);
        }
    }

    /// Returns the boosts that the daemon should run now.
    pub(crate) fn due(&self, now: MonoTime) -> Vec<BoostConfig> {
        let due = self.active.iter().filter(|boost| boost.is_due(now)).map(Boost::config);
        due.chain(self.bridges.configs()).cloned().collect()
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
        let (pause, scope) = match names.filter(|names| names.len() <= MAX_SETS_BY_NAME) {
            Some(names) => (SAMPLE_POLL_INTERVAL, Scope { samples: names.into_iter().collect(), ..Scope::default() }),
            None => {
                // The response may exceed its limit, and then does not show how many sets there are.
                let pause = JUST_MORE_THAN_A_SECOND.max(times(PAUSE_PER_LISTED_SET, offered_sets(observed)));
                (pause, Scope { all_samples: true, ..Scope::default() })
            }
        };
        // Nothing changes between two ticks.
        self.next_poll_at = now + pause.max(self.running_intervals(now).min().unwrap_or_default() / 2);
        Some(scope)
    }

    /// Takes in the response to [`Self::take_query`]. Returns the producers of the boosts that have ended.
    pub(super) fn record_samples(&mut self, sets: &[CollectedSet], now: Now) -> BTreeSet<Name> {
        self.next_poll_at = self.next_poll_at.max(now.mono + times(PAUSE_PER_LISTED_SET, sets.len()));
        let mut producers = BTreeSet::new();
        self.active.retain_mut(|boost| {
            if !(std::mem::take(&mut boost.is_queried) && boost.record_samples(sets, now.mono)) {
                return true;
            }
            if boost.kind != BoostKind::Probe {
                producers.extend(boost.config().producers.iter().cloned());
            }
            let skipped = self.regular_started_at.and_then(|started_at| boost.skipped_tick(started_at, now.wall));
            if skipped.is_none() && boost.kind != BoostKind::Probe && boost.stands_in_for_push() {
                self.bridges.extend_boost(boost.config().clone());
            }
            skipped.inspect(|tick| boost.repeat_at(now.mono + (*tick - now.wall))).is_some()
        });
        producers
    }

    /// Returns when a query for samples is next due; `None` while no boost runs.
    pub(super) fn next_query_at(&self) -> Option<MonoTime> {
        Some(self.active.iter().filter_map(Boost::first_fetch_at).min()?.max(self.next_poll_at))
    }

    /// Returns when a boost starts or times out.
    pub(super) fn next_deadline(&self, now: MonoTime) -> Option<MonoTime> {
        let starts = self.active.iter().map(Boost::starts_at).filter(|starts_at| now < *starts_at);
        starts.chain(self.active.iter().map(Boost::deadline)).chain(self.bridges.next_deadline()).min()
    }

    /// Returns when a boost for all sets of a producer starts, or has started.
    pub(crate) fn start_for_all_sets(&self, producer: &Name) -> Option<MonoTime> {
        self.of_new_copies(producer).filter(|boost| boost.is_for_all_sets()).map(Boost::starts_at).min()
    }

    /// Returns when the earliest boost for a producer starts, or has started.
    pub(crate) fn start_for(&self, producer: &Name) -> Option<MonoTime> {
        self.of_new_copies(producer).map(Boost::starts_at).min()
    }

    /// Like [`Self::start_for`], but only for boosts that await one of `sets`.
    pub(crate) fn start_for_sets(&self, producer: &Name, sets: &[&str]) -> Option<MonoTime> {
        self.of_new_copies(producer).filter(|boost| boost.awaits_any(sets)).map(Boost::starts_at).min()
    }

    /// Returns whether a running boost would fetch one of `sets` from a producer. A boost for many sets also fetches
    /// those that it does not await.
    pub(crate) fn fetches_any(&self, producer: &Name, sets: &[&str], now: MonoTime) -> bool {
        self.of_new_copies(producer)
            .any(|boost| boost.is_due(now) && (!boost.names_its_sets() || boost.awaits_any(sets)))
    }

    /// Returns whether the temporary updater of this name may fetch one of `sets`. An unknown one may fetch any.
    pub(crate) fn may_fetch(&self, name: &Name, sets: &[&str]) -> bool {
        let boost = self.active.iter().find(|boost| boost.config().name == *name);
        boost.is_none_or(|boost| !boost.names_its_sets() || boost.awaits_any(sets))
    }

    /// Returns whether a boost for a producer has had to wait for a tick, or still has to.
    pub(crate) fn is_deferred(&self, producer: &Name) -> bool {
        self.of_new_copies(producer).any(Boost::delays_sets)
    }

    /// Returns whether a new copy of a metric set is overdue for its first sample.
    pub(crate) fn has_overdue_copies(&self, now: MonoTime) -> bool {
        self.active.iter().any(|boost| boost.kind != BoostKind::Probe && boost.overdue_at <= now)
    }

    /// Returns whether the daemon is fetching the first samples of a group that starts.
    pub(crate) fn is_starting(&self) -> bool {
        self.active.iter().any(|boost| boost.kind == BoostKind::Start)
    }

    /// Returns whether a boost for new copies runs, or is about to.
    pub(crate) fn is_fetching_new_copies(&self, now: MonoTime) -> bool {
        self.active.iter().any(|boost| boost.kind != BoostKind::Probe && boost.is_due(now))
    }

    pub(crate) fn producers(&self) -> BTreeSet<&Name> {
        self.active.iter().flat_map(|boost| &boost.config().producers).collect()
    }

    pub(crate) fn running_intervals(&self, now: MonoTime) -> impl Iterator<Item = Duration> {
        self.active.iter().filter(move |boost| boost.is_due(now)).map(Boost::interval)
    }

    pub(crate) fn len(&self) -> usize {
        self.active.len()
    }

    pub(super) fn clear(&mut self) {
        self.active.clear();
        self.bridges = Bridges::default();
    }

    fn of_new_copies(&self, producer: &Name) -> impl Iterator<Item = &Boost> {
        let all = self.active.iter().filter(|boost| boost.kind != BoostKind::Probe);
        all.filter(move |boost| boost.config().producers.contains(producer))
    }
}

/// The time keeps the name apart from any boost that an earlier maestro has left behind.
fn boost_name(number: u64, now: Now) -> Name {
    format!("{}{}-{number}", BoostConfig::PREFIX, now.wall.as_millis()).into()
}
