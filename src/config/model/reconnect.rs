//! Chooses the `reconnect` of the producers and advertisers for which the configuration has none.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::aggregator::{AggregatorGroup, MAX_DEFAULT_RECONNECT_US};
use super::daemon::Daemon;
use crate::util::{Interval, Name};

/// The shortest default, because each attempt costs the aggregator CPU time.
const MIN_DEFAULT_RECONNECT_US: i64 = 500_000;
/// ldmsd looks an unknown host name up at each attempt, on the thread of its timers. At 1 ms for each lookup and the
/// shortest `reconnect`, this many names on one aggregator have cost no sample, and 1,000 have cost two thirds.
const MAX_QUICKLY_RETRIED_NAMES: usize = 300;

/// Returns a `reconnect` that costs no sample on a daemon with these intervals. The timer of an unconnected producer or
/// advertiser can delay an updater or a plugin by up to that time ([`crate::ldmsd::operations::ticks`]).
pub(crate) fn safe_reconnect<'i>(intervals: impl Iterator<Item = &'i Interval>) -> Interval {
    let half_us = intervals.filter_map(|interval| Some(interval.us()? / 2)).min();
    Interval::from_us(half_us.unwrap_or(i64::MAX).clamp(MIN_DEFAULT_RECONNECT_US, MAX_DEFAULT_RECONNECT_US))
}

impl AggregatorGroup {
    pub(crate) fn safe_reconnect(&self) -> Interval {
        safe_reconnect(self.updaters.iter().map(|updater| &updater.interval))
    }

    /// Returns the `reconnect` of the producers that have none.
    pub(crate) fn default_reconnect(&self, daemons: &BTreeMap<Name, Daemon>) -> Interval {
        if self.has_many_host_names(daemons) {
            Interval::from_us(MAX_DEFAULT_RECONNECT_US)
        } else {
            self.safe_reconnect()
        }
    }

    /// Returns whether an even share of the producers has too many host names to retry them quickly.
    pub(crate) fn has_many_host_names(&self, daemons: &BTreeMap<Name, Daemon>) -> bool {
        let hosts = self.producers.values().filter_map(|producer| {
            let daemon = daemons.get(&producer.daemon)?;
            Some(daemon.host_of(daemon.endpoints.iter().find(|endpoint| endpoint.name == producer.endpoint)?))
        });
        let working = self.aggregators.iter().filter(|name| daemons.get(*name).is_some_and(|daemon| !daemon.drained));
        let mut names = hosts.filter(|host| host.parse::<IpAddr>().is_err());
        names.nth(MAX_QUICKLY_RETRIED_NAMES * working.count().max(1)).is_some()
    }
}
