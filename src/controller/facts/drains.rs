//! Tracks which daemons are drained or paused, why, and since when.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::config::model::{Cluster, Exemption, Exemptions};
use crate::util::{Name, WallTime};

/// The minimum length of a drain for [`StoreFailure::Broken`], because a store that works again may fail again.
const MIN_STORE_FAILURE_DRAIN: Duration = Duration::from_mins(10);

/// Why an aggregator must have no producers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DrainCause {
    /// The aggregator has been removed from the configuration, and stays only until it has handed over its producers.
    Removal,
    /// The configuration has `drained: true`.
    Configuration,
    /// The operator has run `maestro_ctrl drain`.
    Command,
    /// The aggregator cannot store, and another member of its group can.
    StoreFailure,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Drain {
    pub(crate) cause: DrainCause,
    /// `None` if the drain is older than this process.
    pub(crate) since: Option<WallTime>,
}

/// Why an aggregator cannot store, the graver cause last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum StoreFailure {
    /// The store cannot keep up. Its rest has a backoff of its own.
    TooSlow,
    /// The store has written almost nothing of its CSV rows. It rests like a slow one.
    WritesNothing,
    /// A policy refuses the current metrics. The end of that shows without any producer, and ends the drain.
    RefusesMetrics,
    /// The disk is full, or a policy is rejected or not running.
    Broken,
}

#[derive(Debug, Clone, Copy)]
struct StoreDrain {
    since: WallTime,
    /// The gravest cause during the drain.
    failure: StoreFailure,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Drains {
    /// The aggregators that the configuration drains or no longer has.
    configured: BTreeMap<Name, Drain>,
    /// The drains and pauses set with `maestro_ctrl`, including those of daemons that the configuration does not have.
    commanded: Exemptions,
    /// The aggregators that cannot store.
    store_failures: BTreeMap<Name, StoreDrain>,
}

impl Drains {
    /// Returns the drain of an aggregator. If there are several causes, the first one in [`DrainCause`] wins.
    pub(crate) fn of(&self, aggregator: &Name) -> Option<Drain> {
        if let Some(drain) = self.configured.get(aggregator) {
            return Some(*drain);
        }
        if let Some(drain) = self.commanded_drain(aggregator) {
            return Some(Drain { cause: DrainCause::Command, since: drain.since_ms.map(WallTime::from_millis) });
        }
        let since = self.store_failures.get(aggregator)?.since;
        Some(Drain { cause: DrainCause::StoreFailure, since: Some(since) })
    }

    pub(crate) fn is_drained(&self, aggregator: &Name) -> bool {
        self.of(aggregator).is_some()
    }

    /// Returns whether an operator or the configuration has drained a daemon.
    pub(crate) fn is_in_maintenance(&self, daemon: &Name) -> bool {
        self.of(daemon).is_some_and(|drain| drain.cause != DrainCause::StoreFailure)
    }

    /// Returns whether an aggregator is drained for a store failure, even if its drain has another cause too.
    pub(crate) fn cannot_store(&self, aggregator: &Name) -> bool {
        self.store_failures.contains_key(aggregator)
    }

    pub(crate) fn store_failure(&self, aggregator: &Name) -> Option<StoreFailure> {
        Some(self.store_failures.get(aggregator)?.failure)
    }

    /// Returns the drain that `maestro_ctrl drain` has set on a daemon, even if the configuration drains it too.
    pub(crate) fn commanded_drain(&self, daemon: &Name) -> Option<&Exemption> {
        self.commanded.drained.get(daemon)
    }

    pub(crate) fn commanded(&self) -> &Exemptions {
        &self.commanded
    }

    /// Returns whether no command may be sent to a daemon, because an operator is working on it.
    pub(crate) fn is_paused(&self, daemon: &Name) -> bool {
        self.commanded.pause_of(daemon).is_some()
    }

    /// Returns the aggregators that have been removed from the configuration and are still handing over.
    pub(crate) fn removed(&self) -> impl Iterator<Item = &Name> {
        self.configured.iter().filter(|(_, drain)| drain.cause == DrainCause::Removal).map(|(name, _)| name)
    }

    /// Replaces the drains that follow from the configuration. `previous` is the cluster that `cluster` replaces.
    pub(crate) fn set_configured(
        &mut self,
        previous: &Cluster,
        cluster: &Cluster,
        removed: &BTreeSet<Name>,
        now: WallTime,
    ) {
        // The age of the drains in the first configuration is unknown.
        let since = if previous.daemons.is_empty() { None } else { Some(now) };
        let aggregators = cluster.groups.values().flat_map(|group| &group.aggregators);
        let drained = aggregators.filter(|name| cluster.is_drained(name)).map(|name| (name, DrainCause::Configuration));
        let removed = removed.iter().map(|name| (name, DrainCause::Removal));
        let existing = std::mem::take(&mut self.configured);
        for (name, cause) in drained.chain(removed) {
            let drain = existing.get(name).filter(|drain| drain.cause == cause).copied();
            self.configured.insert(name.clone(), drain.unwrap_or(Drain { cause, since }));
        }
    }

    pub(crate) fn set_commanded(&mut self, exemptions: Exemptions) {
        self.commanded = exemptions;
    }

    /// Replaces the aggregators that cannot store. Returns the aggregators whose drain has changed.
    #[must_use]
    pub(crate) fn set_store_failures(
        &mut self,
        failing: BTreeMap<Name, StoreFailure>,
        now: WallTime,
    ) -> BTreeSet<Name> {
        let previous = self.clone();
        // The status publishes the start of a drain in milliseconds.
        let now = WallTime::from_millis(now.as_millis());
        self.store_failures.retain(|name, drain| {
            failing.contains_key(name)
                || (drain.failure == StoreFailure::Broken && now < drain.since + MIN_STORE_FAILURE_DRAIN)
        });
        for (aggregator, failure) in failing {
            let drain = self.store_failures.entry(aggregator).or_insert(StoreDrain { since: now, failure });
            drain.failure = drain.failure.max(failure);
        }
        self.changed_since(&previous)
    }

    /// Returns the daemons whose drain differs from `previous` because of a command or a store failure.
    pub(crate) fn changed_since(&self, previous: &Drains) -> BTreeSet<Name> {
        [previous, self]
            .into_iter()
            .flat_map(|drains| drains.commanded.drained.keys().chain(drains.store_failures.keys()))
            .filter(|name| previous.of(name) != self.of(name) || previous.cannot_store(name) != self.cannot_store(name))
            .cloned()
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn store_failure_drains_for_at_least_ten_minutes() {
        let at = |second: u64| WallTime::from_millis(second * 1_000);
        let aggregator = Name::from("top-1");
        let only_it = BTreeSet::from([aggregator.clone()]);
        let mut drains = Drains::default();
        assert_eq!(drains.set_store_failures([(aggregator.clone(), StoreFailure::Broken)].into(), at(100)), only_it);
        assert_eq!(drains.set_store_failures(BTreeMap::new(), at(699)), BTreeSet::new());
        assert!(drains.is_drained(&aggregator));
        assert_eq!(drains.set_store_failures(BTreeMap::new(), at(700)), only_it);
        assert!(!drains.is_drained(&aggregator));
    }
}
