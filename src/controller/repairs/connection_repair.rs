//! Detects and repairs dead connections between aggregators and their producers.
//!
//! When a host loses its network or its power, its peers keep their TCP connections open, and so does the host if it is
//! still running. After the outage they wait for the next retransmission, which can take as long as the outage did
//! ([`crate::ldmsd::operations::silence`]). Restarting the producer on the aggregator restores samples within seconds.
//! A connection on which fetches complete is never restarted.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::controller::cluster::views::DaemonViews;
use crate::controller::facts::view::CollectionState;
use crate::controller::state::{ClusterState, Connection};
use crate::desired::{Change, Subject};
use crate::report::ClusterEvent;
use crate::report::catalog::events::failover::StuckSetsReconnect;
use crate::util::{ExponentialBackoff, MonoTime, Name};

/// How long the connections of a daemon are probed after the daemon responds again.
const PROBE_WINDOW: Duration = Duration::from_secs(10);
/// The time between two probes. A healthy fetch takes a few milliseconds.
const DEAD_CONNECTION_PROBE_INTERVAL: Duration = Duration::from_millis(150);
const MAX_PRODUCERS_PER_PROBE: usize = 50;
/// The backoff between restarts of a producer whose metric sets are stuck.
const STUCK_BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: Duration::from_mins(1), max: Duration::from_hours(1) };
/// A connection that has not been stuck for this long starts its backoff again.
const HEALTHY_PERIOD: Duration = Duration::from_mins(5);
/// TCP recovers from a shorter outage as soon as a new connection would, and maestro notices a hung daemon in this time.
const MIN_DEAD_TIME: Duration = Duration::from_secs(10);

/// Tracks the connections that may be dead, and decides which of them to restart.
#[derive(Debug, Default)]
pub(crate) struct ConnectionRepair {
    /// The connections that may be dead, each with the time at which the daemon at one of its ends responded again.
    suspects: BTreeMap<Connection, MonoTime>,
    last_probe_at: MonoTime,
    /// The connections that have been restarted because of stuck metric sets.
    retries: BTreeMap<Connection, RestartBackoff>,
}

#[derive(Debug, Default)]
struct RestartBackoff {
    attempts: u32,
    not_before: MonoTime,
    last_stuck_at: MonoTime,
}

/// A decision of [`ConnectionRepair`].
#[derive(Debug, PartialEq)]
pub(crate) enum Repair {
    /// Discard the fetches observed so far, so that only later ones decide whether the connection is dead.
    ResetFlow(Connection),
    /// Query an aggregator for the newest samples of some producers.
    Probe {
        aggregator: Name,
        producers: Vec<Name>,
    },
    /// Restart some producers on an aggregator. `advertisers` are the daemons that must then advertise again.
    Reconnect {
        aggregator: Name,
        producers: BTreeSet<Name>,
        advertisers: Vec<Name>,
    },
    Report(Box<ClusterEvent>),
}

impl ConnectionRepair {
    /// Starts probing the connections to and from a daemon that responds again.
    #[must_use]
    pub(crate) fn on_daemon_back(&mut self, state: &ClusterState, daemon: &Name, now: MonoTime) -> Vec<Repair> {
        let mut connections = state.connections_to(daemon);
        // Even an aggregator that has been replaced gets its producers back at once if another one fails.
        if let Some(reconciler) = state.daemons.get(daemon) {
            let connected = reconciler.view().producers.iter().filter(|(_, producer)| producer.state().has_sets());
            connections.extend(connected.map(|(producer, _)| Connection::new(daemon, producer)));
        }
        connections.retain(|connection| state.daemons.manages(&connection.aggregator));
        let mut repairs = Vec::new();
        for connection in connections {
            if connection.aggregator != *daemon && cannot_be_probed(state, &connection, daemon) {
                repairs.push(reconnect(state, connection.aggregator, [connection.producer].into()));
            } else {
                self.suspects.insert(connection.clone(), now);
                repairs.push(Repair::ResetFlow(connection));
            }
        }
        repairs
    }

    /// Restarts connections on which some metric sets have stopped updating permanently.
    ///
    /// This happens when a connection loses its packets, and on LDMS 4.4 when another producer drops sets with the same
    /// names.
    /// Each restart loses samples of the producer's other sets, so the attempts back off.
    #[must_use]
    pub(crate) fn on_stuck_sets(
        &mut self,
        state: &ClusterState,
        connections: BTreeSet<Connection>,
        now: MonoTime,
    ) -> Vec<Repair> {
        self.retries.retain(|_, retry| now < retry.last_stuck_at + HEALTHY_PERIOD);
        let mut due: BTreeMap<Name, BTreeSet<Name>> = BTreeMap::new();
        for connection in connections {
            let retry = self.retries.entry(connection.clone()).or_default();
            retry.last_stuck_at = now;
            if now < retry.not_before {
                continue;
            }
            retry.attempts += 1;
            retry.not_before = now + STUCK_BACKOFF.delay(retry.attempts);

            due.entry(connection.aggregator).or_default().insert(connection.producer);
        }
        let mut repairs = Vec::new();
        for (aggregator, producers) in due {
            let warning = StuckSetsReconnect {
                group: state.site.relations.group_of(&aggregator).cloned(),
                aggregator: aggregator.clone(),
                producers: producers.iter().cloned().collect(),
                is_paused: state.drains.is_paused(&aggregator),
            };
            repairs.push(Repair::Report(Box::new(warning.into())));
            repairs.push(reconnect(state, aggregator, producers));
        }
        repairs
    }

    /// Restarts the suspect connections that have proved dead, and probes those that are still undecided.
    #[must_use]
    pub(crate) fn poll(&mut self, state: &ClusterState, now: MonoTime) -> Vec<Repair> {
        if self.next_deadline().is_none_or(|deadline| now < deadline) {
            return Vec::new();
        }
        self.last_probe_at = now;

        let mut dead: BTreeMap<Name, BTreeSet<Name>> = BTreeMap::new();
        let mut undecided: BTreeMap<Name, Vec<Name>> = BTreeMap::new();
        self.suspects.retain(|connection, since| {
            let Connection { aggregator, producer } = connection;
            let verdict = diagnose(state, connection, *since, now);
            match verdict {
                Liveness::Cleared => {}
                Liveness::Dead => {
                    dead.entry(aggregator.clone()).or_default().insert(producer.clone());
                }
                Liveness::Undecided => undecided.entry(aggregator.clone()).or_default().push(producer.clone()),
            }
            verdict == Liveness::Undecided
        });

        let reconnects = dead.into_iter().map(|(aggregator, producers)| reconnect(state, aggregator, producers));
        let probes = undecided.into_iter().map(|(aggregator, mut producers)| {
            producers.truncate(MAX_PRODUCERS_PER_PROBE);
            Repair::Probe { aggregator, producers }
        });
        reconnects.chain(probes).collect()
    }

    pub(crate) fn retain(&mut self, state: &ClusterState) {
        self.suspects.retain(|connection, _| state.producer_of(connection).is_some());
        self.retries.retain(|connection, _| state.producer_of(connection).is_some());
    }

    pub(crate) fn next_deadline(&self) -> Option<MonoTime> {
        if self.suspects.is_empty() { None } else { Some(self.last_probe_at + DEAD_CONNECTION_PROBE_INTERVAL) }
    }
}

/// Returns the connections of an aggregator that deliver nothing, although nothing is known to be wrong with either end.
pub(crate) fn dead_connections(state: &ClusterState, aggregator: &Name, now: MonoTime) -> BTreeSet<Connection> {
    let is_working = |daemon: &Name| {
        state.daemons.may_be_up(daemon)
            && !state.daemons.contact(daemon).has_timed_out()
            && !state.drains.is_paused(daemon)
    };
    let view = state.daemons.up(aggregator).filter(|_| is_working(aggregator) && !state.is_overloaded);
    let dead = view.into_iter().flat_map(|view| &view.producers).filter(|(_, view)| {
        view.is_dead() && view.flow.pending_since.is_some_and(|since| now >= since + MIN_DEAD_TIME)
    });
    let connections = dead.map(|(producer, _)| Connection::new(aggregator, producer));
    connections.filter(|each| state.producer_of(each).is_some_and(|producer| is_working(&producer.daemon))).collect()
}

/// Returns when a survey can show whether other sets arrive from a responding daemon whose fetch hangs.
pub(crate) fn next_survey_at(state: &ClusterState, aggregator: &Name) -> Option<MonoTime> {
    let responds = |producer: &Name| {
        let source = state.producer_of(&Connection::new(aggregator, producer)).map(|producer| &producer.daemon);
        source
            .is_some_and(|source| state.daemons.may_be_up(source) && state.daemons.contact(source).silence().is_none())
    };
    let stuck = state.daemons.up(aggregator)?.producers.iter().filter(|(producer, view)| {
        view.state() == (CollectionState::Stuck { is_confirmed: true }) && !view.is_dead() && responds(producer)
    });
    stuck.filter_map(|(_, view)| view.flow.overdue_at).min()
}

/// Returns whether changes close a connection that is stuck, or leads to a `replaced` aggregator, and may do so late. On
/// a slow aggregator, each such order would otherwise expire behind another request.
pub(crate) fn may_be_late(
    state: &ClusterState,
    replaced: &BTreeSet<Name>,
    aggregator: &Name,
    changes: &[Change],
) -> bool {
    let closes_dead_connection = |change: &Change| {
        let Subject::ProducerStopped(producer) = &change.subject else { return false };
        state
            .daemons
            .running(aggregator, producer)
            .is_some_and(|view| view.state() == (CollectionState::Stuck { is_confirmed: true }))
            || state
                .producer_of(&Connection::new(aggregator, producer))
                .is_some_and(|each| replaced.contains(&each.daemon))
    };
    changes.iter().any(closes_dead_connection)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Liveness {
    /// The connection works, no longer exists, or has been probed for the whole [`PROBE_WINDOW`].
    Cleared,
    Dead,
    Undecided,
}

/// Returns whether a connection to `source` may be dead although no fetch can reveal that, because it has no metric
/// sets. A restart loses nothing. Other sources are left out, because their sets may be about to appear.
fn cannot_be_probed(state: &ClusterState, connection: &Connection, source: &Name) -> bool {
    let view = state.daemons.running(&connection.aggregator, &connection.producer);
    let is_idle_aggregator = state.is_aggregator(source) && !state.has_work(source);
    view.is_some_and(|view| (view.is_advertised || is_idle_aggregator) && view.state() == CollectionState::NoSets)
}

/// Judges a connection by the fetches observed since it became suspect.
fn diagnose(state: &ClusterState, connection: &Connection, since: MonoTime, now: MonoTime) -> Liveness {
    let Some(producer) = state.daemons.running(&connection.aggregator, &connection.producer) else {
        return Liveness::Cleared;
    };
    let has_fetched = producer.flow.fetched_after.is_some_and(|time| time >= since);
    if !producer.is_connected || has_fetched || now > since + PROBE_WINDOW {
        Liveness::Cleared
    } else if producer.state() == (CollectionState::Stuck { is_confirmed: true }) {
        Liveness::Dead
    } else {
        Liveness::Undecided
    }
}

/// Builds a [`Repair::Reconnect`], looking up which of the producers belong to daemons that advertised themselves.
fn reconnect(state: &ClusterState, aggregator: Name, producers: BTreeSet<Name>) -> Repair {
    let known = producers.iter().filter_map(|producer| state.producer_of(&Connection::new(&aggregator, producer)));
    let advertisers =
        known.filter(|producer| producer.is_advertised()).map(|producer| producer.daemon.clone()).collect();
    Repair::Reconnect { aggregator, producers, advertisers }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::facts::view::Flow;
    use crate::controller::fakes::{at, collecting, name, set_flow};

    /// Returns the repairs one second after `s-1` has returned, if `a-1` then shows this flow.
    fn repairs_with(flow: Flow) -> Vec<Repair> {
        let mut state = collecting();
        let mut repair = ConnectionRepair::default();
        let resets = repair.on_daemon_back(&state, &name("s-1"), at(10).mono);
        assert_eq!(resets, [Repair::ResetFlow(Connection::new(&name("a-1"), &name("s-1-ep")))]);
        set_flow(&mut state, "a-1", "s-1-ep", flow);
        repair.poll(&state, at(11).mono)
    }

    #[test]
    fn connection_is_restarted_only_if_its_fetch_certainly_hangs() {
        let reconnect =
            Repair::Reconnect { aggregator: name("a-1"), producers: [name("s-1-ep")].into(), advertisers: Vec::new() };
        assert_eq!(repairs_with(Flow { stuck_polls: 3, ..Flow::default() }), [reconnect]);
        let probe = Repair::Probe { aggregator: name("a-1"), producers: vec![name("s-1-ep")] };
        assert_eq!(repairs_with(Flow { stuck_polls: 2, ..Flow::default() }), [probe]);
        assert_eq!(repairs_with(Flow { fetched_after: Some(at(10).mono), ..Flow::default() }), []);
    }

    #[test]
    fn restarts_for_stuck_sets_back_off() {
        let state = collecting();
        let mut repair = ConnectionRepair::default();
        let stuck = BTreeSet::from([Connection::new(&name("a-1"), &name("s-1-ep"))]);
        let restarts: Vec<u64> = (0..500)
            .filter(|second| !repair.on_stuck_sets(&state, stuck.clone(), at(*second).mono).is_empty())
            .collect();
        assert_eq!(restarts, [0, 60, 180, 420]);
    }
}
