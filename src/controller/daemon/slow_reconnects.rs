//! Restarts producers that would wait long for their next attempt to connect, although their daemons are up.
//!
//! An ldmsd retries a lost connection at the producer's `reconnect` interval, which many sites set to 20 s. A producer
//! that is started connects within a second ([`crate::ldmsd::operations::ticks`]).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::Reconciler;
use crate::desired::IndexedCluster;
use crate::ldmsd::observation::ProducerState;
use crate::ldmsd::timing::CONNECT_TIME;
use crate::util::Interval;
use crate::util::{ExponentialBackoff, MonoTime, Name, Now, WallTime};

/// A restart saves no time if the `reconnect` interval is no longer than this.
pub(super) const MAX_RECONNECT_WAIT: Duration = CONNECT_TIME.saturating_mul(2);
/// How long a producer that has just been started may take for its first attempt, on a busy aggregator.
pub(super) const FIRST_ATTEMPT_TIMEOUT: Duration = CONNECT_TIME.saturating_mul(3);
/// A producer is restarted only on a report that is this recent, because it may have connected since.
const MAX_REPORT_AGE: Duration = Duration::from_millis(500);
/// The delay between restarts of a producer. Restarts end once it has outgrown the `reconnect` interval.
const BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: FIRST_ATTEMPT_TIMEOUT, max: Duration::MAX };

/// Tracks the producers that one aggregator restarts instead of waiting for their `reconnect` interval.
#[derive(Debug, Default)]
pub(super) struct SlowReconnects {
    /// The producers that have not been polled since their daemons returned, each with the time of the return.
    unpolled: BTreeMap<Name, MonoTime>,
    /// How often each producer has been restarted since it was last connected.
    restarts: BTreeMap<Name, u32>,
    /// As in [`super::ReconcileContext::down_and_resolved`].
    pub(super) resolved: BTreeSet<Name>,
}

impl SlowReconnects {
    /// Returns the producers whose state must be polled. If a sampler restarts between two probes of its aggregator,
    /// the counters in these probes do not change.
    pub(super) fn producers(&self) -> impl Iterator<Item = &Name> {
        self.unpolled.keys()
    }
}

/// Returns the duration of a `reconnect` interval, if it is so long that maestro does not wait for it.
pub(crate) fn if_slow(reconnect: &Interval) -> Option<Duration> {
    reconnect.duration().filter(|wait| *wait > MAX_RECONNECT_WAIT)
}

impl Reconciler {
    /// Records that the daemon behind a producer is up again. `served_until` is from its view. Returns whether the
    /// aggregator needs reconciling.
    pub(crate) fn on_source_returned(&mut self, producer: &Name, served_until: Option<WallTime>, now: Now) -> bool {
        if !self.is_up() {
            return false;
        }
        self.slow_reconnects.unpolled.insert(producer.clone(), now.mono);
        self.slow_reconnects.restarts.remove(producer);
        self.gate.retries.on_source_returned(now.mono);
        // If the connection has died unnoticed, the boost's fetch reveals that.
        self.returns.on_source_returned(producer, served_until, now.mono);
        true
    }

    /// Returns the producers that are waiting for their next attempt to connect.
    pub(crate) fn disconnected_producers(&self) -> impl Iterator<Item = &Name> {
        let unconnected = self.view.producers.iter().filter(|(_, view)| view.is_started && !view.is_connected);
        unconnected.map(|(name, _)| name).filter(|name| {
            self.observed.producers.get(*name).is_some_and(|observed| observed.state == ProducerState::Disconnected)
        })
    }

    /// Returns the producers that should be connected.
    pub(crate) fn connecting_producers(&self) -> impl Iterator<Item = &Name> {
        self.assignment.iter().flat_map(|own| own.started.iter().chain(&own.standbys))
    }

    fn slow_reconnect(&self, site: &IndexedCluster, producer: &Name) -> Option<Duration> {
        let configured = site.group_of(self.name())?.producers.get(producer)?;
        let reported = self.observed.producers.get(producer)?.reconnect_us.map(Duration::from_micros);
        let lasted = self.view.producers.get(producer)?.was_connected_for;
        // A shortened timer keeps its long period until it fires on a connected producer, or is restarted.
        let may_run = |written: &Duration| {
            reported == Some(*written)
                || (lasted.is_some_and(|lasted| lasted < *written)
                    && !self.slow_reconnects.restarts.contains_key(producer))
        };
        let written = configured.unresolved_reconnect.as_ref().and_then(if_slow);
        written.filter(may_run).or_else(|| if_slow(&configured.reconnect))
    }

    /// Requests a restart of those `disconnected` producers, whose daemons are up, that would otherwise wait long.
    pub(super) fn restart_disconnected(&mut self, site: &IndexedCluster, disconnected: Vec<Name>, now: MonoTime) {
        let views = &self.view.producers;
        let SlowReconnects { unpolled, restarts, .. } = &mut self.slow_reconnects;
        unpolled.retain(|producer, since| views.get(producer).is_some_and(|view| view.seen_at <= Some(*since)));
        // A producer that is being restarted has no view for a moment.
        let started = self.assignment.as_ref().map(|assignment| &assignment.started);
        restarts.retain(|producer, _| {
            started.is_some_and(|started| started.contains(producer))
                && views.get(producer).is_none_or(|view| !view.is_connected)
        });

        for producer in disconnected {
            let Some(reconnect) = self.slow_reconnect(site, &producer) else { continue };
            let Some(view) = self.view.producers.get(&producer) else { continue };
            let restarts = self.slow_reconnects.restarts.get(&producer).copied().unwrap_or(0);
            // A producer that has lost its connection is restarted at once. One that has never connected waits first.
            let is_new = view.connection_since.is_none();
            let delay = BACKOFF.delay(restarts.max(u32::from(is_new)));
            let earliest_report = (view.readiness_since + delay).max(now - MAX_REPORT_AGE);
            let is_due = view.seen_at >= Some(earliest_report) && (restarts == 0 || delay < reconnect);
            if is_due && self.is_assigned(&producer) && !self.reconnections.is_restarting(&producer) {
                self.slow_reconnects.restarts.insert(producer.clone(), restarts + 1);
                self.reconnections.request_restart(producer, &self.observed);
            }
        }
    }
}
