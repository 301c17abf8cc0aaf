//! Keeps temporary updaters running while a push updater has not asked for its metric sets.
//!
//! A push updater asks for the samples of a set only at its own ticks, which may be minutes apart. The stop of any push
//! updater cancels these requests for all its sets ([`crate::ldmsd::operations::updaters`]). A *bridge* is a boost that
//! pulls the sets until the next request. It ends at that time instead of with a first sample, so no [`super::Boost`] fits.

use std::collections::BTreeSet;
use std::time::Duration;

use super::pace::{FEW_SETS, gentle, interval_for, work_per_tick};
use crate::config::model::{MatchField, SetMatch};
use crate::controller::facts::update_schedule::tick_duration;
use crate::desired::BoostConfig;
use crate::ldmsd::Observation;
use crate::ldmsd::observation::{ObservedUpdater, ProducerState};
use crate::util::time::micros;
use crate::util::{MonoTime, Name, Now, WallTime};

/// How long a stop waits for its bridges to run.
const START_TIMEOUT: Duration = Duration::from_secs(3);
/// A bridge ends after this time if its stop has not happened. A stop that is still needed then gets a new one.
const STOP_TIMEOUT: Duration = Duration::from_mins(1);
/// The least distance between the ticks of two updaters that keeps their work apart.
const MIN_TICK_DISTANCE: Duration = Duration::from_millis(10);
/// A bridge lasts for at most this many ticks of a push updater.
const MAX_TICKS: u32 = 5;

#[derive(Debug, Default)]
pub(super) struct Bridges {
    all: Vec<Bridge>,
    /// The interval of a bridge for many sets.
    gentle_interval: Duration,
    /// The next poll gives each bridge that interval.
    must_slow_down: bool,
}

#[derive(Debug)]
struct Bridge {
    config: BoostConfig,
    phase: Phase,
}

#[derive(Debug)]
enum Phase {
    /// The push updater of this name has been due to stop since then.
    BeforeStop(Name, MonoTime),
    /// The next tick of a push updater will ask for the sets.
    Ready,
    Until(MonoTime),
}

impl Bridges {
    pub(super) fn set_sampling_interval(&mut self, interval: Duration) {
        self.gentle_interval = gentle(interval);
    }

    pub(super) fn slow_down(&mut self) {
        self.must_slow_down = true;
    }

    /// Continues a boost that has done its job, if its sets turn out to be pushed.
    pub(super) fn extend_boost(&mut self, config: BoostConfig) {
        self.all.push(Bridge { config, phase: Phase::Ready });
    }

    /// Adds a bridge for each push updater whose requests the stop of `stopped` would cancel. Returns whether any is new.
    pub(super) fn prepare_stop(
        &mut self,
        stopped: &ObservedUpdater,
        observed: &Observation,
        mut new_name: impl FnMut() -> Name,
        now: MonoTime,
    ) -> bool {
        let count = self.all.len();
        if !pushes(stopped) || self.before_stop_of(&stopped.name).next().is_some() {
            return false;
        }
        for other in observed.updaters.values().filter(|other| pushes(other) && other.name != stopped.name) {
            let has_sets =
                |name: &&Name| observed.producers.get(*name).is_some_and(|found| found.ready_sets().next().is_some());
            let producers: BTreeSet<Name> =
                other.producers.intersection(&stopped.producers).filter(has_sets).cloned().collect();
            if !producers.is_empty() {
                let sets = sets_of(&producers, observed);
                let shortest = if sets > FEW_SETS { self.gentle_interval } else { Duration::ZERO };
                let interval_us = micros(interval_for(work_per_tick(0, sets)).max(shortest)).cast_signed();
                let config = BoostConfig {
                    name: new_name(),
                    producers,
                    sets: match_list(other),
                    interval_us,
                    follows_hints: false,
                    saves_memory: false,
                };
                self.all.push(Bridge { config, phase: Phase::BeforeStop(stopped.name.clone(), now) });
            }
        }
        self.all.len() > count
    }

    /// Returns until when the stop of an updater waits for a bridge that is not running yet.
    pub(super) fn awaited_until(&self, stopped: &Name, observed: &Observation, now: MonoTime) -> Option<MonoTime> {
        let starting = self.before_stop_of(stopped).filter(|(config, _)| !is_running(&config.name, observed));
        starting.map(|(_, since)| since + START_TIMEOUT).filter(|until| now < *until).max()
    }

    /// Ends the bridges that have done their job, and updates the others. A running updater cannot be changed, so an updated
    /// one gets a name from `new_name`.
    ///
    /// No push updater repairs the update hints that a bridge has overwritten. If `hints_matter`, a bridge therefore
    /// follows the hints.
    pub(super) fn poll(
        &mut self,
        observed: &Observation,
        hints_matter: bool,
        mut new_name: impl FnMut() -> Name,
        now: Now,
    ) {
        // A producer cannot be deleted or become a standby while a bridge lists it.
        let is_collected = |name: &Name| {
            let state = observed.producers.get(name).map(|producer| producer.state);
            !matches!(state, None | Some(ProducerState::Stopped | ProducerState::Standby))
        };
        let must_slow_down = std::mem::take(&mut self.must_slow_down);
        let gentle_us = micros(self.gentle_interval).cast_signed();
        self.all.retain_mut(|Bridge { config, phase }| {
            if config.interval_us < gentle_us && (must_slow_down || sets_of(&config.producers, observed) > FEW_SETS) {
                (config.name, config.interval_us) = (new_name(), gentle_us);
            }
            if config.follows_hints != hints_matter || !config.producers.iter().all(is_collected) {
                config.producers.retain(is_collected);
                (config.name, config.follows_hints) = (new_name(), hints_matter);
            }
            let is_ready = match phase {
                Phase::BeforeStop(stopped, _) => !is_running(stopped, observed),
                Phase::Ready => true,
                Phase::Until(_) => false,
            };
            if is_ready {
                let updaters = observed.updaters.values();
                let own =
                    updaters.filter(|updater| pushes(updater) && !updater.producers.is_disjoint(&config.producers));
                let asked_at = own.filter_map(|updater| request_time(updater, config, observed, now.wall)).max();
                *phase = Phase::Until(now.mono + asked_at.map_or_default(|time| time - now.wall));
            }
            !config.producers.is_empty() && phase.end().is_some_and(|end| now.mono < end)
        });
    }

    pub(super) fn configs(&self) -> impl Iterator<Item = &BoostConfig> {
        self.all.iter().map(|bridge| &bridge.config)
    }

    pub(super) fn names_mut(&mut self) -> impl Iterator<Item = &mut Name> {
        self.all.iter_mut().map(|bridge| &mut bridge.config.name)
    }

    pub(super) fn next_deadline(&self) -> Option<MonoTime> {
        self.all.iter().filter_map(|bridge| bridge.phase.end()).min()
    }

    fn before_stop_of(&self, updater: &Name) -> impl Iterator<Item = (&BoostConfig, MonoTime)> {
        self.all.iter().filter_map(move |bridge| match &bridge.phase {
            Phase::BeforeStop(stopped, since) if stopped == updater => Some((&bridge.config, *since)),
            _ => None,
        })
    }
}

impl Phase {
    fn end(&self) -> Option<MonoTime> {
        match *self {
            Phase::BeforeStop(_, since) => Some(since + STOP_TIMEOUT),
            Phase::Ready => None,
            Phase::Until(end) => Some(end),
        }
    }
}

/// Returns when a push updater will have asked for the sets of a bridge. A tick passes over a set that the bridge is
/// fetching at that moment, so only a tick between two of the bridge counts. A busy host can still run the two together,
/// so the updater gets a second chance.
fn request_time(
    updater: &ObservedUpdater,
    bridge: &BoostConfig,
    observed: &Observation,
    now: WallTime,
) -> Option<WallTime> {
    let interval =
        Some(Duration::from_micros(updater.interval_us.unsigned_abs())).filter(|interval| !interval.is_zero())?;
    let offset = Duration::from_micros(updater.offset_us.unwrap_or(0).rem_euclid(updater.interval_us).unsigned_abs());
    // A new updater first ticks after the next multiple of its interval.
    let first = now - now.phase(interval) + interval + offset;
    let sets = sets_of(&bridge.producers, observed);
    let pace = Duration::from_micros(bridge.interval_us.unsigned_abs());
    let idle = work_per_tick(0, sets).max(MIN_TICK_DISTANCE)..pace.saturating_sub(MIN_TICK_DISTANCE);
    let clear =
        (0..MAX_TICKS).map(|number| first + interval * number).filter(|tick| idle.contains(&tick.phase(pace))).nth(1);
    Some(clear.unwrap_or(first + interval * (MAX_TICKS - 1)) + tick_duration(sets))
}

fn pushes(updater: &ObservedUpdater) -> bool {
    updater.running && updater.mode.push().is_some()
}

fn is_running(updater: &Name, observed: &Observation) -> bool {
    observed.updaters.get(updater).is_some_and(|found| found.running)
}

fn sets_of(producers: &BTreeSet<Name>, observed: &Observation) -> usize {
    producers.iter().filter_map(|name| observed.producers.get(name)).map(|producer| producer.sets.len()).sum()
}

fn match_list(updater: &ObservedUpdater) -> Vec<SetMatch> {
    let field_of =
        |word: &str| if word == MatchField::Schema.word() { MatchField::Schema } else { MatchField::Instance };
    updater.matches.iter().map(|(field, regex)| SetMatch { regex: regex.clone(), field: field_of(field) }).collect()
}
