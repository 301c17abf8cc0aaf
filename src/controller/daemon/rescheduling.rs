//! Tells the other levels how far an aggregator is with a change of offsets, which they must follow in order
//! ([`super::gate`]).

use super::Reconciler;
use super::gate::{Rescheduled, has_other_offset};
use crate::config::model::{Updater, UpdaterMode};
use crate::desired::IndexedCluster;
use crate::ldmsd::observation::ObservedUpdater;
use crate::util::{Now, WallTime};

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

    pub(super) fn updaters_running_since(&self, now: Now) -> WallTime {
        let connected_at = now.wall_at(self.up_since);
        self.boosts.regular_started_at().map_or(connected_at, |started_at| started_at.max(connected_at))
    }

    fn regular_updaters(&self) -> impl Iterator<Item = &ObservedUpdater> + Clone {
        self.observed.updaters.values().filter(|found| found.running && found.mode == UpdaterMode::Pull)
    }
}
