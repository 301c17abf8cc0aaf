//! Finds the advertisers that must be restarted, because their aggregators have no connection to the daemon.
//!
//! Such an advertiser may still report that it is connected, so only the aggregator's side reveals the problem.
//! An advertiser that knows that it is disconnected is restarted once, if its `reconnect` interval is long.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::slow_reconnects::{FIRST_ATTEMPT_TIMEOUT, MAX_RECONNECT_WAIT, if_slow};
use crate::controller::facts::view::{DaemonView, ProducerView};
use crate::desired::{IndexedCluster, advertiser_in_use};
use crate::ldmsd::observation::{Observation, ObservedProducer, ProducerState};
use crate::ldmsd::timing::CONNECT_TIME;
use crate::util::time::times;
use crate::util::{MonoTime, Name};

/// An aggregator that has accepted an advertisement reports the connection within this time.
const ACCEPT_TIMEOUT: Duration = CONNECT_TIME.saturating_add(Duration::from_millis(500));
/// The reports of an aggregator take longer, and are read less often, the more daemons advertise to it.
const ACCEPT_TIMEOUT_PER_DAEMON: Duration = Duration::from_millis(2);
/// An overloaded maestro may only be late to learn of a connection. If it never catches up, it still repairs.
const ACCEPT_TIMEOUT_WHILE_LAGGING: Duration = Duration::from_mins(2);

/// What the aggregators to which a daemon advertises itself report about their connections to it.
#[derive(Debug, Default)]
pub(super) struct AdvertiserHealth {
    /// The aggregators that have no connection to the daemon, and since when that is known.
    disconnected_since: BTreeMap<Name, MonoTime>,
    /// Whether that knowledge may be out of date.
    pub(super) is_lagging: bool,
    /// The aggregators that have closed the advertiser's connection, because it was dead.
    closed_by: BTreeSet<Name>,
    /// The advertisers that may be waiting for a long `reconnect` interval, each with the time after which a poll
    /// shows that.
    awaiting_poll: BTreeMap<Name, MonoTime>,
    /// The endpoints of the removed aggregators that are still handing over. Their advertisers keep running.
    pub(super) leaving_endpoints: BTreeSet<String>,
}

impl AdvertiserHealth {
    /// Sets the aggregators to which the daemon has advertised itself, and which have no connection to it.
    pub(super) fn set_disconnected(
        &mut self,
        site: &IndexedCluster,
        daemon: &Name,
        aggregators: BTreeSet<Name>,
        now: MonoTime,
    ) {
        self.disconnected_since.retain(|aggregator, _| aggregators.contains(aggregator));
        for aggregator in aggregators {
            if !self.disconnected_since.contains_key(&aggregator) {
                self.request_slow_reconnect_poll(site, daemon, &aggregator, now);
                self.disconnected_since.insert(aggregator, now);
            }
        }
    }

    /// Requests a poll of those advertisers from `daemon` to `aggregator` that may have a long `reconnect` interval.
    /// Returns whether there are any.
    pub(super) fn request_slow_reconnect_poll(
        &mut self,
        site: &IndexedCluster,
        daemon: &Name,
        aggregator: &Name,
        now: MonoTime,
    ) -> bool {
        let mut has_any = false;
        for (advertiser, wanted) in site.advertisers.get(daemon).into_iter().flatten() {
            let target = site.relations.aggregator_at(&wanted.target.host, wanted.target.port);
            // With an omitted value, the advertiser may have any interval.
            let may_be_slow = wanted.reconnect.as_ref().is_none_or(|reconnect| if_slow(reconnect).is_some());
            if target == Some(aggregator) && may_be_slow {
                self.awaiting_poll.insert(advertiser.clone(), now);
                has_any = true;
            }
        }
        has_any
    }

    /// Returns the advertisers whose state must be polled now.
    pub(super) fn awaiting_poll(&self, now: MonoTime) -> impl Iterator<Item = &Name> {
        self.awaiting_poll.iter().filter(move |(_, due)| **due <= now).map(|(advertiser, _)| advertiser)
    }

    /// Returns when the next advertiser joins [`Self::awaiting_poll`].
    pub(super) fn next_poll_at(&self, now: MonoTime) -> Option<MonoTime> {
        self.awaiting_poll.values().copied().filter(|due| *due > now).min()
    }

    pub(super) fn on_daemon_up(&mut self) {
        self.disconnected_since.clear();
    }

    pub(super) fn on_closed_by(&mut self, aggregator: Name) {
        self.closed_by.insert(aggregator);
    }

    /// Returns the advertisers whose aggregators have no connection to the daemon, each with since when that is known.
    pub(super) fn disconnected<'a>(
        &'a self,
        site: &'a IndexedCluster,
        daemon: &Name,
    ) -> impl Iterator<Item = (&'a Name, MonoTime)> + use<'a> {
        advertisers_of(site, daemon)
            .filter_map(|(advertiser, aggregator)| Some((advertiser, *self.disconnected_since.get(aggregator)?)))
    }

    /// Returns the advertisers to stop. They remain configured, so they are started again once they have stopped.
    pub(super) fn select_restarts(
        &mut self,
        site: &IndexedCluster,
        daemon: &Name,
        view: &DaemonView,
        observed: &Observation,
    ) -> Vec<Name> {
        let mut restarts = Vec::new();
        let view_of = |advertiser: &Name| view.producers.get(advertiser_in_use(advertiser, observed));
        let shortest = if self.is_lagging { ACCEPT_TIMEOUT_WHILE_LAGGING } else { ACCEPT_TIMEOUT };
        let accept_timeout = shortest.max(times(ACCEPT_TIMEOUT_PER_DAEMON, site.advertisers.len()));
        for (advertiser, since) in self.disconnected(site, daemon) {
            if view_of(advertiser).is_some_and(|advertiser| is_rejected(advertiser, since, accept_timeout)) {
                restarts.push(advertiser.clone());
            }
        }
        for (advertiser, since) in std::mem::take(&mut self.awaiting_poll) {
            let Some(report) = view_of(&advertiser) else { continue };
            let found = observed.producers.get(advertiser_in_use(&advertiser, observed));
            // An advertiser that has just been started is DISCONNECTED until its first attempt.
            let is_new = report.connection_since.is_none();
            let since = if is_new { since.max(report.readiness_since + FIRST_ATTEMPT_TIMEOUT) } else { since };
            if report.seen_at <= Some(since) {
                self.awaiting_poll.insert(advertiser, since);
            } else if found.is_some_and(waits_long) {
                restarts.push(advertiser);
            }
        }
        // A closed connection is remembered until its advertiser has stopped.
        let closed_by = std::mem::take(&mut self.closed_by);
        for (advertiser, aggregator) in advertisers_of(site, daemon) {
            if closed_by.contains(aggregator) && view_of(advertiser).is_some_and(|view| view.is_started) {
                restarts.push(advertiser.clone());
                self.closed_by.insert(aggregator.clone());
            }
        }
        restarts
    }
}

/// Returns whether an advertiser is waiting for a `reconnect` interval that a restart would shorten.
fn waits_long(advertiser: &ObservedProducer) -> bool {
    advertiser.state == ProducerState::Disconnected
        && advertiser.reconnect_us.is_none_or(|us| Duration::from_micros(us) > MAX_RECONNECT_WAIT)
}

/// Returns the advertisers of a daemon, each with the aggregator to which it advertises.
fn advertisers_of<'a>(site: &'a IndexedCluster, daemon: &Name) -> impl Iterator<Item = (&'a Name, &'a Name)> + use<'a> {
    site.advertisers.get(daemon).into_iter().flatten().filter_map(|(name, wanted)| {
        Some((name, site.relations.aggregator_at(&wanted.target.host, wanted.target.port)?))
    })
}

/// Returns whether an advertiser keeps reporting a connection that its aggregator does not have.
///
/// After a restart that did not help, the timeout is as long as the problem has lasted, so the restarts back off.
fn is_rejected(advertiser: &ProducerView, disconnected_since: MonoTime, accept_timeout: Duration) -> bool {
    let connected_at = advertiser.connection_since.map_or(disconnected_since, |since| since.max(disconnected_since));
    let timeout = accept_timeout.max(connected_at - disconnected_since);
    advertiser.is_connected && advertiser.seen_at >= Some(connected_at + timeout)
}
