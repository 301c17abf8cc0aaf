//! Records the silences of an aggregator in its view, and keeps its boosts through them.

use std::time::Duration;

use super::Reconciler;
use super::returns::Returns;
use crate::agent::MAX_PATIENCE;
use crate::controller::facts::responsiveness::Responsiveness;
use crate::controller::facts::update_schedule::slowest_interval;
use crate::desired::IndexedCluster;
use crate::util::{MonoTime, Name};

/// The least [`silence_limit`] on the last level, where nothing shows whether a silent aggregator fetches.
const MIN_LAST_LEVEL_LIMIT: Duration = Duration::from_secs(15);

/// Returns the longest silence that counts as the work of an aggregator. One that stands still for more than an interval
/// loses samples, so it is replaced if its group has another member.
pub(in crate::controller) fn silence_limit(site: &IndexedCluster, aggregator: &Name) -> Duration {
    let harmless = harmless_silence(site, aggregator);
    if site.relations.collected_by(aggregator).is_empty() { harmless.max(MIN_LAST_LEVEL_LIMIT) } else { harmless }
}

/// Returns the longest silence in which a failover would save no sample.
fn harmless_silence(site: &IndexedCluster, aggregator: &Name) -> Duration {
    let interval = site.group_of(aggregator).map_or(Duration::ZERO, |group| slowest_interval(&group.updaters));
    if site.is_sole_aggregator(aggregator) { interval.max(MAX_PATIENCE) } else { interval }
}

impl Reconciler {
    /// Records that an aggregator has responded to the first probe of a connection.
    pub(in crate::controller) fn on_first_response(&mut self, now: MonoTime) {
        self.view.responsiveness.on_first_response(now);
        self.view.is_being_queried = true;
    }

    /// Records that an attempt to connect has failed, without counting the daemon as down.
    pub(in crate::controller) fn on_inconclusive_attempt(&mut self) {
        self.view.is_being_queried = false;
    }

    /// Records the start of a silence. A silence that has already begun keeps its times.
    pub(in crate::controller) fn on_silent(&mut self, since: MonoTime, excused_until: MonoTime) {
        let responsiveness = &mut self.view.responsiveness;
        if responsiveness.silent_since.is_none() {
            (responsiveness.silent_since, responsiveness.excused_until) = (Some(since), excused_until);
        }
    }

    /// Records that an attempt to connect has not reached the process.
    pub(in crate::controller) fn on_unreachable(&mut self) {
        self.view.responsiveness.on_unreachable();
    }

    /// Records that the daemon has completed a query or an order.
    pub(in crate::controller) fn on_heard(&mut self, now: MonoTime) {
        self.view.responsiveness.heard_at = now;
    }

    /// Records a response of the same process.
    pub(in crate::controller) fn on_responding(&mut self, site: &IndexedCluster, now: MonoTime) {
        if self.view.responsiveness.silent_since.is_some() {
            self.view.responsiveness.on_response(
                harmless_silence(site, self.name()),
                silence_limit(site, self.name()),
                now,
            );
            self.boosts.resume(now);
        }
    }

    /// Forgets the boosts and the silences of a process that has ended.
    pub(super) fn forget_process(&mut self) {
        self.view.responsiveness = Responsiveness::default();
        self.boosts.clear();
        self.returns = Returns::default();
    }
}
