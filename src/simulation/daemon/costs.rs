//! The time that a daemon needs for each metric set.

use serde::{Deserialize, Serialize};

use super::producers::SetState;
use super::updaters::Updater;
use super::{Daemon, Listing};

/// The microseconds that each kind of work takes for one metric set. By default, a daemon works in no time.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SetCosts {
    pub lookup_us: u64,
    pub fetch_us: u64,
    /// Added to a fetch that finds a new sample, if the daemon stores.
    pub store_us: u64,
    pub deletion_us: u64,
    /// For each entry in the response to `prdcr_status` or `prdcr_set_status`.
    pub listing_us: u64,
    /// For each set that a producer's directory adds, whether or not the daemon ever fetches it.
    pub entry_us: u64,
    /// Nanoseconds, for each expression of an updater's match list, at each tick. Other updaters wait meanwhile, but
    /// commands do not.
    pub match_ns: u64,
}

impl SetCosts {
    /// The CPU time of LDMS 4.5.3 with 50,000 sets of one metric and `store_csv`, divided by that number.
    pub const MEASURED: SetCosts = SetCosts {
        lookup_us: 36,
        fetch_us: 10,
        store_us: 2,
        deletion_us: 3,
        listing_us: 2,
        entry_us: 21,
        match_ns: 270,
    };
}

impl Daemon {
    /// Returns the microseconds for the new entries of a producer's response, and for the lookups and fetches that it
    /// completes.
    pub(crate) fn time_for_listing(&self, producer: &str, listing: &Listing, costs: SetCosts) -> u64 {
        let (Listing::Whole { ticket: answered, sets }, Some(producer)) = (listing, self.producers.get(producer))
        else {
            return 0;
        };
        let store_us = if self.stores() { costs.store_us } else { 0 };
        let times = sets.iter().filter_map(|listed| {
            let Some(set) = producer.sets.get(&listed.instance) else { return Some(costs.entry_us) };
            match &set.state {
                SetState::Lookup { ticket, .. } if ticket == answered => Some(costs.lookup_us),
                SetState::Updating { ticket, .. } if ticket == answered => {
                    Some(costs.fetch_us + if listed.sampled_us > set.copy.sampled_us { store_us } else { 0 })
                }
                _ => None,
            }
        });
        times.sum()
    }

    /// Returns the interval of a producer, if a response that takes `duration_us` keeps its connection full. The next tick
    /// fetches each finished set again, and ldmsd reads one connection until it is empty.
    pub(crate) fn saturated_interval_us(&self, producer: &str, duration_us: u64, costs: SetCosts) -> Option<u64> {
        let fetching = self.updaters.values().filter(|updater| updater.producers.contains(producer));
        let interval_us = fetching.map(Updater::interval_us).max()?;
        (costs.store_us > 0 && duration_us > interval_us + costs.fetch_us + costs.store_us).then_some(interval_us)
    }
}
