//! Keeps a storing aggregator from stopping a producer while its updates are running.
//!
//! Such a stop can crash the development branch, and can lose samples on 4.5 ([`crate::ldmsd::operations::deadly`]). The
//! stop therefore waits until the regular tick has had the time to store all sets. No moment is far enough from the ticks
//! of a boost, so boosts are removed for the stop, and added again after it.

use std::time::Duration;

use super::Reconciler;
use crate::controller::facts::update_schedule::{UpdateSchedule, tick_duration};
use crate::controller::facts::view::CollectionState;
use crate::desired::IndexedCluster;
use crate::ldmsd::timing::SETTLING_TIME;
use crate::util::{MonoTime, Name, Now};

/// The longest time for which boosts give way to a stop. The daemon may refuse the stop for much longer.
const MAX_PRIORITY: Duration = SETTLING_TIME;

/// The state of the stops that have priority over boosts.
#[derive(Debug, Default)]
pub(super) struct StopPriority {
    /// Since when a stop has been due.
    since: Option<MonoTime>,
    /// When the daemon was last known to run a boost.
    boost_ran_at: MonoTime,
}

impl Reconciler {
    /// Returns whether stopping a producer deletes sets that may be on their way to a store. A stuck producer has none.
    pub(super) fn is_storing(&self, producer: &Name) -> bool {
        // A boost may have readied sets since the last report.
        let is_boosted = || self.observed_boosts().any(|boost| boost.running && boost.producers.contains(producer));
        let is_updated = |state: CollectionState| {
            (state.is_ready() || is_boosted()) && state != CollectionState::Stuck { is_confirmed: true }
        };
        !self.observed.policies.is_empty()
            && self.view.producers.get(producer).is_some_and(|view| is_updated(view.state()))
    }

    /// Returns until when boosts must not run, because one of the producers `to_stop` can be stopped now.
    pub(super) fn boosts_suspended_until<'a>(
        &mut self,
        site: &IndexedCluster,
        schedule: &UpdateSchedule,
        mut to_stop: impl Iterator<Item = &'a Name>,
        now: Now,
    ) -> Option<MonoTime> {
        if self.observed_boosts().any(|boost| boost.running) {
            self.stop_priority.boost_ran_at = now.mono;
        }
        let is_due = to_stop.any(|producer| self.is_storing(producer))
            && self.deletion_delay(site, schedule, self.ready_set_count(), now).is_zero();
        self.stop_priority.since = is_due.then(|| self.stop_priority.since.unwrap_or(now.mono));
        self.stop_priority.since.map(|since| since + MAX_PRIORITY).filter(|until| now.mono < *until)
    }

    /// Returns how long the stop of a producer whose sets are being stored must wait.
    pub(super) fn storing_stop_delay(&self, site: &IndexedCluster, schedule: &UpdateSchedule, now: Now) -> Duration {
        let sets = self.ready_set_count();
        // A daemon deletes an updater only when its updates are over. If it still cannot after a tick, one of them hangs.
        let has_boosts = self.observed_boosts().next().is_some();
        let boosts_done_at = self.stop_priority.boost_ran_at + tick_duration(sets);
        let after_boosts = if has_boosts { boosts_done_at - now.mono } else { Duration::ZERO };
        after_boosts.max(self.deletion_delay(site, schedule, sets, now))
    }

    fn ready_set_count(&self) -> usize {
        self.view.producers.values().map(|view| view.ready).sum()
    }
}
