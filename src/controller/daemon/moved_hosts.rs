//! Decides when an aggregator's producers are re-created because their hosts have changed address.
//!
//! ldmsd resolves a producer's host in `prdcr_add` and caches the address. Each lookup can block the aggregator
//! ([`crate::ldmsd::operations::blocking`]), so maestro causes one only right after a move, or while the producer
//! cannot connect to a daemon that is up. The retries cover a resolver that still returns the previous address.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::desired::DaemonConfig;
use crate::ldmsd::Observation;
use crate::ldmsd::observation::ProducerState;
use crate::util::time::MonoTime;
use crate::util::{ExponentialBackoff, Name};

/// For this long after its host has changed address, a producer is re-created as soon as it is not connected. This
/// includes the time that maestro needs to find a dead connection.
const RECENT_MOVE_PERIOD: Duration = Duration::from_secs(15);
/// How long a producer may fail to connect, in addition to its `reconnect` interval, before it is re-created.
const RETRY_BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: Duration::from_secs(15), max: Duration::from_mins(32) };
/// The retries take a little more than an hour, which is how long nscd caches a host by default.
const MAX_RETRIES: u32 = 8;

/// The producers of one aggregator that have not connected since their hosts moved.
#[derive(Debug, Default)]
pub(super) struct MovedHosts {
    moves: BTreeMap<Name, Move>,
    /// The producers in `moves` whose daemons are down.
    down: BTreeSet<Name>,
    /// The producers that have connected only after a retry. The resolver may have misled other aggregators too.
    resolved_late: Vec<Name>,
}

/// The state of one producer since its host changed address.
#[derive(Debug, Default)]
struct Move {
    /// The cached address may be outdated, so the producer is to be re-created unless it is connected.
    is_stale: bool,
    /// A connected producer stops being stale at this time.
    recent_until: Option<MonoTime>,
    /// The connection from before the move has ended, so the next connection proves that the address works.
    was_disconnected: bool,
    retries: u32,
    /// Outlasts a stop, because a search stops the producer more often than the backoff allows a retry.
    retry_at: Option<MonoTime>,
    /// Only a started producer is retried, so `retry_at` is no deadline for a stopped one.
    is_started: bool,
}

impl MovedHosts {
    /// Records a change of address that was detected `age` ago. A previous leader has probably handled an old move
    /// already.
    pub(super) fn insert(&mut self, producer: Name, age: Duration, now: MonoTime) {
        let is_stale = age < RECENT_MOVE_PERIOD;
        self.moves.insert(producer, Move { is_stale, recent_until: Some(now + RECENT_MOVE_PERIOD), ..Move::default() });
    }

    pub(super) fn producers(&self) -> impl Iterator<Item = &Name> {
        self.moves.keys()
    }

    pub(super) fn set_down(&mut self, down: BTreeSet<Name>) {
        self.down = down;
    }

    pub(super) fn retain(&mut self, is_configured: impl Fn(&Name) -> bool) {
        self.moves.retain(|producer, _| is_configured(producer));
    }

    /// Updates the moves from the states of the producers, and returns the producers with a stale address.
    pub(super) fn poll(&mut self, config: &DaemonConfig, observed: &Observation, now: MonoTime) -> BTreeSet<Name> {
        self.moves.retain(|name, entry| {
            let Some(wanted) = config.producers.get(name) else { return false };
            // With `cache_ip: false`, the aggregator resolves the host for each connection.
            if wanted.producer.cache_ip == Some(false) {
                return false;
            }
            let state = observed.producers.get(name).map(|producer| producer.state);
            let reconnect = Duration::from_micros(wanted.reconnect().us().map_or(0, i64::unsigned_abs));
            let is_tracked = entry.advance(state, self.down.contains(name), reconnect, now);
            if !is_tracked && entry.retries > 0 && state == Some(ProducerState::Connected) {
                self.resolved_late.push(name.clone());
            }
            is_tracked
        });
        self.moves.iter().filter(|(_, entry)| entry.is_stale).map(|(name, _)| name.clone()).collect()
    }

    pub(super) fn take_resolved_late(&mut self) -> Vec<Name> {
        std::mem::take(&mut self.resolved_late)
    }

    pub(super) fn next_deadline(&self) -> Option<MonoTime> {
        let deadlines = |entry: &Move| [entry.recent_until, entry.retry_at.filter(|_| entry.is_started)];
        self.moves.values().flat_map(deadlines).flatten().min()
    }
}

impl Move {
    /// Records the producer's state, which is `None` if it does not exist. Returns whether to keep tracking the move.
    fn advance(&mut self, state: Option<ProducerState>, is_down: bool, reconnect: Duration, now: MonoTime) -> bool {
        let retry_at = self.retry_at.take();
        self.is_started = state.is_some_and(ProducerState::is_started);
        let is_no_longer_recent = self.recent_until.is_some_and(|until| until <= now);
        if is_no_longer_recent {
            self.recent_until = None;
        }
        match state {
            Some(ProducerState::Connected) => {
                self.is_stale &= !is_no_longer_recent;
                return !self.was_disconnected;
            }
            // The next `prdcr_add` resolves the host.
            None => self.is_stale = false,
            Some(_) if self.is_stale || is_down => {}
            Some(_) if !self.is_started => self.retry_at = retry_at,
            Some(_) => {
                if self.retries == MAX_RETRIES {
                    return false;
                }
                let retry_at = retry_at.unwrap_or(now + reconnect + RETRY_BACKOFF.delay(self.retries + 1));
                if now < retry_at {
                    self.retry_at = Some(retry_at);
                } else {
                    self.is_stale = true;
                    self.retries += 1;
                }
            }
        }
        self.was_disconnected = true;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::fakes::{at, name};

    /// Returns a move that is recorded at second 0.
    fn move_of_age(age: Duration) -> Move {
        let mut hosts = MovedHosts::default();
        hosts.insert(name("s-1"), age, at(0).mono);
        hosts.moves.remove(&name("s-1")).unwrap()
    }

    fn advance(entry: &mut Move, state: Option<ProducerState>, second: u64) -> bool {
        entry.advance(state, false, Duration::from_secs(1), at(second).mono)
    }

    #[test]
    fn recently_moved_producer_is_stale_until_it_is_recreated() {
        let mut entry = move_of_age(Duration::ZERO);
        assert!(advance(&mut entry, Some(ProducerState::Disconnected), 1));
        assert!(entry.is_stale);
        assert!(advance(&mut entry, None, 2));
        assert!(!entry.is_stale);
        assert!(!advance(&mut entry, Some(ProducerState::Connected), 3), "a new connection proves the address");
    }

    #[test]
    fn producer_that_cannot_connect_becomes_stale_after_the_backoff() {
        let mut entry = move_of_age(RECENT_MOVE_PERIOD);
        advance(&mut entry, Some(ProducerState::Disconnected), 0);
        advance(&mut entry, Some(ProducerState::Disconnected), 15);
        assert!(!entry.is_stale);
        advance(&mut entry, Some(ProducerState::Disconnected), 16);
        assert!(entry.is_stale);
    }

    #[test]
    fn stop_postpones_a_retry_only_until_the_next_start() {
        for has_failed in [true, false] {
            let mut entry = move_of_age(RECENT_MOVE_PERIOD);
            advance(&mut entry, Some(if has_failed { ProducerState::Disconnected } else { ProducerState::Stopped }), 0);
            advance(&mut entry, Some(ProducerState::Stopped), 10);
            advance(&mut entry, Some(ProducerState::Stopped), 20);
            let mut hosts = MovedHosts { moves: BTreeMap::from([(name("s-1"), entry)]), ..MovedHosts::default() };
            assert_eq!(hosts.next_deadline(), None);
            let entry = hosts.moves.get_mut(&name("s-1")).unwrap();
            assert!(!entry.is_stale);
            advance(entry, Some(ProducerState::Disconnected), 30);
            assert_eq!(entry.is_stale, has_failed);
        }
    }
}
