//! Decides when a daemon is probed and when it is queried in full.

use std::time::Duration;

use crate::agent::{AgentSettings, Sections};
use crate::util::MonoTime;
use crate::util::time::micros;

/// The number of initial queries of a daemon's plugins that use [`AgentSettings::first_resync_interval`].
const INITIAL_PLUGIN_QUERIES: u32 = 6;

/// After a status query, polling triggers no other one for this many times the query's duration. Otherwise an
/// aggregator with 100,000 metric sets, some of which always come and go, would do little else than report them.
const COOLDOWN_FACTOR: u32 = 2;

/// After a query of the plugins of an aggregator that also samples, the next one waits at least this many times the
/// query's duration, because the response lists all metric sets of the aggregator.
const PLUGIN_QUERY_COOLDOWN_FACTOR: u32 = 100;

/// Probes of samplers are aligned to multiples of this on the clock that all sessions share. Waking up for a hundred
/// probes at once costs little more than waking up for one.
const TICK: Duration = Duration::from_millis(100);

/// The polling deadlines of one session.
///
/// A `fraction` parameter scales the usual interval. It is 1, except for the random phase of the first interval.
#[derive(Debug)]
pub(super) struct PollSchedule {
    next_probe: MonoTime,
    next_resync: MonoTime,
    /// When to check again that the plugins of an aggregator take samples.
    next_plugin_query: MonoTime,
    /// Until this time, polling triggers no status query, even if a probe shows a change or a resync is due.
    cooldown_end: MonoTime,
    /// The number of status queries so far that were full or that read the plugins' samples.
    plugin_queries: u32,
    /// The number of metric sets in the daemon's last directory.
    sets: usize,
}

impl PollSchedule {
    /// Returns a schedule on which everything is due.
    pub(super) fn new(now: MonoTime) -> PollSchedule {
        PollSchedule {
            next_probe: now,
            next_resync: MonoTime::ORIGIN,
            next_plugin_query: MonoTime::ORIGIN,
            cooldown_end: MonoTime::ORIGIN,
            plugin_queries: 0,
            sets: 0,
        }
    }

    pub(super) fn next_probe(&self) -> MonoTime {
        self.next_probe
    }

    pub(super) fn is_cooling_down(&self, now: MonoTime) -> bool {
        now < self.cooldown_end
    }

    pub(super) fn is_resync_due(&self, now: MonoTime) -> bool {
        now >= self.next_resync && !self.is_cooling_down(now)
    }

    pub(super) fn is_plugin_query_due(&self, now: MonoTime) -> bool {
        now >= self.next_plugin_query
    }

    pub(super) fn probe_immediately(&mut self) {
        self.next_probe = MonoTime::ORIGIN;
    }

    /// Schedules the next probe. A sampler's probe comes no later than its next resync (periodic full query), so
    /// schedule the resync first.
    pub(super) fn schedule_probe(
        &mut self,
        settings: &AgentSettings,
        sections: Sections,
        fraction: f64,
        now: MonoTime,
    ) {
        if sections.aggregates {
            self.next_probe = now + settings.probe_interval.mul_f64(fraction);
            return;
        }
        let next_resync = self.next_resync.max(self.cooldown_end);
        let next_probe = next_resync.min(now + settings.sampler_probe_interval.mul_f64(fraction));
        // An earlier tick could already have passed, and the next probe would then follow immediately.
        self.next_probe = round_up_to_tick(next_probe);
    }

    pub(super) fn schedule_resync(
        &mut self,
        settings: &AgentSettings,
        sections: Sections,
        fraction: f64,
        now: MonoTime,
    ) {
        let interval = if sections.aggregates {
            settings.resync_interval
        } else {
            // Only a query that comes close to a sample shows a small clock error, so the queries must not keep their phase.
            self.plugin_query_interval(settings).max(settings.resync_interval_for(self.sets)).saturating_sub(TICK)
        };
        self.next_resync = round_down_to_tick(now + interval.mul_f64(fraction));
    }

    pub(super) fn record_directory(&mut self, sets: usize) {
        self.sets = sets;
    }

    /// Starts the cooldown after a status query that took `duration`.
    pub(super) fn record_status_query(&mut self, duration: Duration, now: MonoTime) {
        self.cooldown_end = now + COOLDOWN_FACTOR * duration;
    }

    /// Records a status query that showed whether the plugins take samples, and that took `duration`.
    pub(super) fn record_plugin_query(&mut self, settings: &AgentSettings, duration: Duration, now: MonoTime) {
        self.plugin_queries += 1;
        self.next_plugin_query =
            now + self.plugin_query_interval(settings).max(PLUGIN_QUERY_COOLDOWN_FACTOR * duration);
    }

    fn plugin_query_interval(&self, settings: &AgentSettings) -> Duration {
        if self.plugin_queries < INITIAL_PLUGIN_QUERIES {
            settings.first_resync_interval
        } else {
            settings.sampler_resync_interval
        }
    }
}

fn round_up_to_tick(time: MonoTime) -> MonoTime {
    MonoTime::from_micros(time.as_micros().next_multiple_of(micros(TICK)))
}

fn round_down_to_tick(time: MonoTime) -> MonoTime {
    time - Duration::from_micros(time.as_micros() % micros(TICK))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cooldown_grows_with_the_duration_of_the_query() {
        let at = MonoTime::from_micros;
        let mut schedule = PollSchedule::new(MonoTime::ORIGIN);
        schedule.record_status_query(Duration::from_micros(600), at(700));
        assert_eq!([800, 1_899, 1_900].map(|now| schedule.is_cooling_down(at(now))), [true, true, false]);
        schedule.record_status_query(Duration::from_micros(5), at(105));
        assert!(!schedule.is_cooling_down(at(120)));
    }
}
