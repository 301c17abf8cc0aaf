//! Keeps an updater whose offset has changed, until the new updaters of all levels have ticked.
//!
//! While the levels change one by one, a level can tick before its sources, and so fall a whole interval behind. It
//! catches up without a loss only in an interval in which both its updaters tick. A level therefore moves later only
//! after the downstream levels have, and earlier only after the upstream levels.

use std::time::Duration;

use super::Reconciler;
use crate::config::model::{Updater, UpdaterMode};
use crate::controller::facts::update_schedule::{TICK_MARGIN, ticks_of};
use crate::desired::IndexedCluster;
use crate::ldmsd::observation::ObservedUpdater;
use crate::util::time::fraction;
use crate::util::{Name, Now, WallTime};

/// After this many intervals, an updater no longer waits for a level that is paused or refuses the change.
const MAX_INTERVALS: u32 = 5;

/// Since when some aggregators have been running updaters with the configured offsets.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::controller) enum Rescheduled {
    /// There is nothing to wait for.
    #[default]
    Always,
    Since(WallTime),
    NotYet,
}

impl Reconciler {
    /// Returns whether the daemon may have an updater to retire because of its offset.
    pub(in crate::controller) fn has_old_offset(&self, site: &IndexedCluster) -> bool {
        let configured = || site.group_of(self.name()).into_iter().flat_map(|group| &group.updaters);
        self.regular_updaters().any(|found| configured().any(|wanted| has_other_offset(found, wanted)))
    }

    /// Returns since when the daemon has been running an updater at each configured offset.
    pub(in crate::controller) fn rescheduled(&self, site: &IndexedCluster, now: Now) -> Rescheduled {
        let lacks = |wanted: &Updater| {
            let mut alike = self.regular_updaters().filter(|found| Some(found.interval_us) == wanted.interval.us());
            alike.clone().next().is_some() && alike.all(|found| has_other_offset(found, wanted))
        };
        if site.group_of(self.name()).is_some_and(|group| group.updaters.iter().any(lacks)) {
            Rescheduled::NotYet
        } else {
            Rescheduled::Since(self.updaters_running_since(now))
        }
    }

    /// Returns how much longer the updater `removed` must run; `None` unless only its offset differs from the schedule
    /// of its successor.
    pub(super) fn old_offset_needed_for(
        &self,
        removed: &Name,
        successor: &Updater,
        other_levels: Rescheduled,
        now: Now,
    ) -> Option<Duration> {
        self.observed.updaters.get(removed).filter(|found| found.running && has_other_offset(found, successor))?;
        let interval = ticks_of(successor)?.interval();
        let own_since = self.updaters_running_since(now);
        let limit = own_since + interval * MAX_INTERVALS;
        let since = match other_levels {
            Rescheduled::Always => own_since,
            Rescheduled::Since(since) => since.max(own_since),
            Rescheduled::NotYet => now.wall,
        };
        // An updater first ticks after the next multiple of its interval, and at most half an interval after it.
        let ticked_at = since - since.phase(interval) + interval + fraction(interval, 2) + TICK_MARGIN;
        Some(ticked_at.min(limit) - now.wall)
    }

    fn updaters_running_since(&self, now: Now) -> WallTime {
        let connected_at = now.wall_at(self.up_since);
        self.boosts.regular_started_at().map_or(connected_at, |started_at| started_at.max(connected_at))
    }

    fn regular_updaters(&self) -> impl Iterator<Item = &ObservedUpdater> + Clone {
        self.observed.updaters.values().filter(|found| found.running && found.mode == UpdaterMode::Pull)
    }
}

/// Returns whether two updaters pull at the same interval, but at different moments.
fn has_other_offset(found: &ObservedUpdater, wanted: &Updater) -> bool {
    let Some(ticks) = ticks_of(wanted).filter(|_| wanted.mode == UpdaterMode::Pull) else { return false };
    found.mode == UpdaterMode::Pull
        && found.interval_us.unsigned_abs() == ticks.interval_us
        && found
            .offset_us
            .is_some_and(|offset_us| offset_us.rem_euclid(found.interval_us).unsigned_abs() != ticks.offset_us)
}
