//! Remembers what makes an aggregator's process slow to respond: its recent silences, and the work that maestro has
//! given it.
//!
//! The failure detector cannot hold this. It forgets a suspect at its first response, and the timing of moves needs
//! these facts too.

use std::time::Duration;

use crate::util::MonoTime;

/// A silence is remembered for this long, or for [`MIN_REMEMBERED_LIMITS`] times its limit if that is longer.
const MEMORY: Duration = Duration::from_secs(600);
const MIN_REMEMBERED_LIMITS: u32 = 3;
/// How long a first silence is remembered if waiting for another would cost samples. A slow daemon gets its producers
/// back and falls silent again within this time. One that stays prompt had hung.
const PROBATION: Duration = Duration::from_secs(45);

#[derive(Debug, Default)]
pub(in crate::controller) struct Responsiveness {
    /// When the daemon last completed a query or an order.
    pub(in crate::controller) heard_at: MonoTime,
    /// When the unanswered request was sent. It stays set while the daemon counts as down, but may be alive.
    pub(in crate::controller) silent_since: Option<MonoTime>,
    /// Until when the current silence is no sign of a failure ([`crate::controller::failover::patience`]).
    pub(in crate::controller) excused_until: MonoTime,
    /// When the process last ended a silence, however long that was.
    pub(in crate::controller) recovered_at: Option<MonoTime>,
    /// When the host last accepted a connection on which the process did not respond at all. It was then not merely
    /// out of reach, or behind with its requests.
    pub(in crate::controller) stood_still_at: Option<MonoTime>,
    /// When maestro last connected, sent a change, or saw a boost running.
    pub(in crate::controller) given_work_at: MonoTime,
    /// When the current silence was first broken on a new connection. The full query that follows can take much longer.
    answered_at: Option<MonoTime>,
    /// The host has not accepted a connection during the current silence, which it does however busy the process is.
    was_unreachable: bool,
    /// Each entry is newer and shorter than the one before it.
    silences: Vec<PastSilence>,
}

#[derive(Debug)]
struct PastSilence {
    duration: Duration,
    expires_at: MonoTime,
}

impl Responsiveness {
    pub(in crate::controller) fn on_first_response(&mut self, now: MonoTime) {
        if self.silent_since.is_some() {
            self.answered_at.get_or_insert(now);
        }
    }

    pub(in crate::controller) fn on_unreachable(&mut self) {
        self.was_unreachable = self.silent_since.is_some();
    }

    /// Ends the current silence, if there is one. An outage is not remembered: a silence of more than `limit`, or one
    /// of the whole host. A failover would have saved no sample in a silence of up to `harmless`.
    pub(in crate::controller) fn on_response(&mut self, harmless: Duration, limit: Duration, now: MonoTime) {
        let Some(since) = self.silent_since.take() else { return };
        let has_recurred = self.recovered_at.replace(now).is_some_and(|time| now < time + MEMORY);
        let duration = self.answered_at.take().unwrap_or(now) - since;
        let was_unreachable = std::mem::take(&mut self.was_unreachable);
        if duration <= limit && !was_unreachable {
            let memory = if duration <= harmless || has_recurred { MEMORY } else { PROBATION };
            let expires_at = now + memory.max(limit.saturating_mul(MIN_REMEMBERED_LIMITS));
            self.silences.retain(|past| past.duration > duration && now < past.expires_at);
            self.silences.push(PastSilence { duration, expires_at });
        }
    }

    /// Returns whether the daemon is silent, and may only be busy.
    pub(in crate::controller) fn is_excused(&self, now: MonoTime) -> bool {
        self.silent_since.is_some() && now < self.excused_until
    }

    /// Returns whether the process has not been silent recently.
    pub(in crate::controller) fn is_prompt(&self, now: MonoTime) -> bool {
        self.longest_recent_silence(now).is_zero()
    }

    /// Returns the longest silence from which the process has recently recovered; zero for a prompt daemon.
    pub(in crate::controller) fn longest_recent_silence(&self, now: MonoTime) -> Duration {
        self.silences.iter().find(|past| now < past.expires_at).map_or(Duration::ZERO, |past| past.duration)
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
            daemon.silent_since = Some(at(since));
            daemon.on_response(Duration::from_secs(20), Duration::from_secs(20), at(until));
        }
        let longest = [221, 608, 609, 704].map(|now| daemon.longest_recent_silence(at(now)).as_secs());
        assert_eq!(longest, [9, 9, 4, 0]);
    }
}
