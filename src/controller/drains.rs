//! Which aggregators are to have no work, who says so, and since when.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::cluster::{Cluster, Exemption, Exemptions};
use crate::notation::Name;
use crate::notation::time::{Now, WallTime};

/// Why an aggregator is to have no work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DrainCause {
    /// It has left the configuration, and stays only until it has handed over its producers.
    Removal,
    /// The configuration says `drained: true`.
    Configuration,
    /// The operator has said `maestro_ctrl drain`.
    Command,
    /// It cannot store, and another one of its group can.
    StoreFailure,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Drain {
    pub(super) by: DrainCause,
    /// Since when, in milliseconds since the epoch; `None` if it was so before this maestro started.
    pub(super) since_ms: Option<u64>,
}

/// How long an aggregator that could not store has no work at least: what works again may fail again.
const SPARED_FOR: Duration = Duration::from_secs(600);

#[derive(Debug, Clone, Default)]
pub(super) struct Drains {
    /// Those that the configuration drains, or that have left it.
    configured: BTreeMap<Name, Drain>,
    /// The drains and pauses by command, also of daemons that the configuration does not have.
    pub(super) commanded: Exemptions,
    /// Those that cannot store, and since when they have no work.
    unable: BTreeMap<Name, WallTime>,
}

impl Drains {
    pub(super) fn of(&self, aggregator: &Name) -> Option<Drain> {
        let commanded =
            || Some(Drain { by: DrainCause::Command, since_ms: self.commanded_drain(aggregator)?.since_ms });
        let unable =
            || Some(Drain { by: DrainCause::StoreFailure, since_ms: Some(self.unable.get(aggregator)?.as_millis()) });
        self.configured.get(aggregator).copied().or_else(commanded).or_else(unable)
    }

    pub(super) fn has(&self, aggregator: &Name) -> bool {
        self.of(aggregator).is_some()
    }

    /// The drain of a daemon by command, even if the configuration drains it too.
    pub(super) fn commanded_drain(&self, daemon: &Name) -> Option<&Exemption> {
        self.commanded.drained.get(daemon)
    }

    /// Whether nothing may be sent to a daemon, because an operator works on it.
    pub(super) fn is_paused(&self, daemon: &Name) -> bool {
        self.commanded.pause_of(daemon).is_some()
    }

    /// Those that have left the configuration.
    pub(super) fn leaving(&self) -> impl Iterator<Item = &Name> {
        self.configured.iter().filter(|(_, drain)| drain.by == DrainCause::Removal).map(|(name, _)| name)
    }

    /// Takes the drains of the cluster in force. `leaving` has left the configuration. `is_first` says that there was no
    /// configuration before.
    pub(super) fn configure(&mut self, cluster: &Cluster, leaving: &BTreeSet<Name>, is_first: bool, now: Now) {
        let drain = |(name, by): (&Name, DrainCause)| {
            let since_ms = match self.configured.get(name).filter(|drain| drain.by == by) {
                Some(drain) => drain.since_ms,
                None => (!is_first).then_some(now.wall.as_millis()),
            };
            (name.clone(), Drain { by, since_ms })
        };
        let configured = cluster.groups.values().flat_map(|group| &group.aggregators);
        let configured = configured.filter(|name| cluster.is_drained(name));
        let configured = configured.map(|name| (name, DrainCause::Configuration));
        let leaving = leaving.iter().map(|name| (name, DrainCause::Removal));
        self.configured = configured.chain(leaving).map(drain).collect();
    }

    /// Takes those that cannot store now. Returns the aggregators for which that has changed anything.
    pub(super) fn spare(&mut self, unable: BTreeSet<Name>, now: WallTime) -> BTreeSet<Name> {
        let before = self.clone();
        self.unable.retain(|aggregator, since| unable.contains(aggregator) || now < *since + SPARED_FOR);
        for aggregator in unable {
            self.unable.entry(aggregator).or_insert(WallTime::from_millis(now.as_millis()));
        }
        self.changed_since(&before)
    }

    pub(super) fn changed_since(&self, before: &Drains) -> BTreeSet<Name> {
        let names =
            [before, self].into_iter().flat_map(|drains| drains.commanded.drained.keys().chain(drains.unable.keys()));
        names.filter(|name| before.of(name) != self.of(name)).cloned().collect()
    }
}
