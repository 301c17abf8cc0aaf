//! Tells the other levels how far an aggregator is with a change of offsets, which they must follow in order
//! ([`super::gate`]).

use super::Reconciler;
use super::gate::{Rescheduled, has_other_offset};
use crate::config::model::{Ticks, Updater, UpdaterMode};
use crate::desired::{BoostConfig, IndexedCluster, is_made_by_maestro};
use crate::ldmsd::observation::ObservedUpdater;
use crate::util::{Now, WallTime};

impl Reconciler {
    /// Returns whether the daemon may have an updater to retire because of its offset.
    pub(crate) fn has_old_offset(&self, site: &IndexedCluster) -> bool {
        let configured = || site.group_of(self.name()).into_iter().flat_map(|group| &group.updaters);
        self.regular_updaters().any(|found| configured().any(|wanted| has_other_offset(found, wanted)))
    }

    /// Returns since when the daemon has been running an updater at each configured offset.
    pub(crate) fn rescheduled(&self, site: &IndexedCluster, now: Now) -> Rescheduled {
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

    /// Returns the ticks of the regular updaters that maestro has created, whatever the configuration says now.
    pub(crate) fn running_ticks(&self) -> impl Iterator<Item = Ticks> {
        let own = self.regular_updaters().filter(|found| is_made_by_maestro(&found.name));
        own.filter(|found| !found.name.starts_with(BoostConfig::PREFIX) && found.interval_us > 0).filter_map(|found| {
            let offset_us = found.offset_us?.rem_euclid(found.interval_us).unsigned_abs();
            Some(Ticks { offset_us, interval_us: found.interval_us.unsigned_abs() })
        })
    }

    pub(super) fn updaters_running_since(&self, now: Now) -> WallTime {
        let connected_at = now.wall_at(self.up_since);
        self.boosts.regular_started_at().map_or(connected_at, |started_at| started_at.max(connected_at))
    }

    fn regular_updaters(&self) -> impl Iterator<Item = &ObservedUpdater> + Clone {
        self.observed.updaters.values().filter(|found| found.running && found.mode == UpdaterMode::Pull)
    }
}
