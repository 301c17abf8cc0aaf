//! Remembers what makes an aggregator's process slow to respond: its recent silences, and the work that maestro has
//! given it.

use std::time::Duration;

use super::contact::{SilenceLimits, Suspect};
use super::update_schedule::TICK_MARGIN;
use crate::util::MonoTime;

/// A silence is remembered for this long, or for [`MIN_REMEMBERED_LIMITS`] times its limit if that is longer.
const MEMORY: Duration = Duration::from_mins(10);
const MIN_REMEMBERED_LIMITS: u32 = 3;
/// How long a first silence is remembered if waiting for another would cost samples. A slow daemon gets its producers
/// back and falls silent again within this time. One that stays prompt had hung.
const PROBATION: Duration = Duration::from_secs(45);

#[derive(Debug, Default)]
pub(crate) struct Responsiveness {
    /// When the daemon last completed a query or an order.
    pub(crate) heard_at: MonoTime,
    /// When the process last ended a silence, however long that was.
    pub(crate) recovered_at: Option<MonoTime>,
    /// How long the latest silence lasted, unless the host was out of reach.
    pub(crate) last_silence: Duration,
    /// How long the process responded between its last two silences.
    pub(crate) between_silences: Option<Duration>,
    /// When the host last accepted a connection on which the process did not respond at all. It was then not merely
    /// out of reach, or behind with its requests.
    pub(crate) stood_still_at: Option<MonoTime>,
    /// When maestro last connected, sent a change, or saw a boost running.
    pub(crate) given_work_at: MonoTime,
    /// How often the process has ended a silence, or has kept a deletion waiting beyond its moment.
    pub(crate) delays: u64,
    /// When its samples last showed that a tick had come too late for the next level.
    late_tick_at: Option<MonoTime>,
    /// Each entry is newer and shorter than the one before it.
    silences: Vec<PastSilence>,
}

#[derive(Debug)]
struct PastSilence {
    duration: Duration,
    expires_at: MonoTime,
}

impl Responsiveness {
    /// Records the end of a silence. An outage is not remembered: a silence beyond its limit, or one
    /// of the whole host.
    pub(crate) fn on_response(&mut self, silence: &Suspect, now: MonoTime) {
        let SilenceLimits { harmless, limit } = silence.limits;
        self.between_silences = self.recovered_at.map(|time| silence.since - time);
        let has_recurred = self.recovered_at.replace(now).is_some_and(|time| now < time + MEMORY);
        self.delays += 1;
        let duration = silence.duration(now);
        self.last_silence = if silence.was_unreachable { Duration::ZERO } else { duration };
        if duration <= limit && !silence.was_unreachable {
            let memory = if duration <= harmless || has_recurred { MEMORY } else { PROBATION };
            let expires_at = now + memory.max(limit.saturating_mul(MIN_REMEMBERED_LIMITS));
            self.silences.retain(|past| past.duration > duration && now < past.expires_at);
            self.silences.push(PastSilence { duration, expires_at });
        }
    }

    /// Records a tick that has come too late for the next level. Returns whether it is the first in [`MEMORY`]. Repeated
    /// ones need wider offsets: boosts would add to the load, and hide the fault from `SAMPLES_MISSED`.
    pub(crate) fn on_late_tick(&mut self, now: MonoTime) -> bool {
        self.late_tick_at.replace(now).is_none_or(|previous| now >= previous + MEMORY)
    }

    /// Returns whether the latest silence has outlasted `interval`, and another lies within that time before or after it.
    pub(crate) fn keeps_overrunning(&self, interval: Duration, current: Option<&Suspect>, now: MonoTime) -> bool {
        let Some(recovered_at) = self.recovered_at.filter(|_| self.last_silence > interval) else { return false };
        match current {
            Some(silence) => silence.since < recovered_at + interval,
            None => now < recovered_at + interval && self.between_silences.is_some_and(|time| time < interval),
        }
    }

    /// Returns whether a silence is only the delay that every response has had lately, and so says nothing about a tick.
    pub(crate) fn is_usual(&self, silence: &Suspect, probe_interval: Duration, now: MonoTime) -> bool {
        let pauses = [self.between_silences, self.recovered_at.map(|time| silence.since - time)];
        pauses.iter().all(|pause| pause.is_some_and(|pause| pause < probe_interval))
            && silence.duration(now) < self.last_silence + TICK_MARGIN
    }

    /// Returns whether the process has not been silent recently.
    pub(crate) fn is_prompt(&self, now: MonoTime) -> bool {
        self.longest_recent_silence(now).is_zero()
    }

    /// Returns the longest silence from which the process has recently recovered; zero for a prompt daemon.
    pub(crate) fn longest_recent_silence(&self, now: MonoTime) -> Duration {
        self.silences.iter().find(|past| now < past.expires_at).map_or_default(|past| past.duration)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> MonoTime {
        MonoTime::ORIGIN + Duration::from_secs(seconds)
    }

    #[test]
    fn longest_silence_counts_until_it_expires_and_an_outage_never_does() {
        let mut daemon = Responsiveness::default();
        for (since, until) in [(0, 9), (100, 104), (200, 221)] {
            let limits = SilenceLimits { harmless: Duration::from_secs(20), limit: Duration::from_secs(20) };
            daemon.on_response(&Suspect::new(at(since), at(since), limits), at(until));
        }
        let longest = [221, 608, 609, 704].map(|now| daemon.longest_recent_silence(at(now)).as_secs());
        assert_eq!(longest, [9, 9, 4, 0]);
    }
}
