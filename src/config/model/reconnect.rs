//! Chooses the `reconnect` of the producers for which the configuration has none.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::aggregator::{AggregatorGroup, MAX_DEFAULT_RECONNECT_US};
use super::daemon::Daemon;
use crate::util::{Interval, Name};

/// The shortest default, because each attempt costs the aggregator CPU time.
const MIN_DEFAULT_RECONNECT_US: i64 = 500_000;
/// ldmsd looks an unknown host name up at each attempt, on the thread of its timers. At 1 ms for each lookup and the
/// shortest `reconnect`, this many names have cost no sample, and 1,000 have cost two thirds.
const MAX_QUICKLY_RETRIED_NAMES: usize = 300;

impl AggregatorGroup {
    /// Returns a `reconnect` that costs no sample. The timer of an unconnected producer can delay an updater by up to
    /// that time ([`crate::ldmsd::operations::ticks`]).
    pub(crate) fn safe_reconnect(&self) -> Interval {
        let half_us = self.updaters.iter().filter_map(|updater| Some(updater.interval.us()? / 2)).min();
        Interval::from_us(half_us.unwrap_or(i64::MAX).clamp(MIN_DEFAULT_RECONNECT_US, MAX_DEFAULT_RECONNECT_US))
    }

    /// Returns the `reconnect` of the producers that have none.
    pub(crate) fn default_reconnect(&self, daemons: &BTreeMap<Name, Daemon>) -> Interval {
        let hosts = self.producers.values().filter_map(|producer| {
            let daemon = daemons.get(&producer.daemon)?;
            Some(daemon.host_of(daemon.endpoints.iter().find(|endpoint| endpoint.name == producer.endpoint)?))
        });
        let mut names = hosts.filter(|host| host.parse::<IpAddr>().is_err());
        if names.nth(MAX_QUICKLY_RETRIED_NAMES).is_some() {
            Interval::from_us(MAX_DEFAULT_RECONNECT_US)
        } else {
            self.safe_reconnect()
        }
    }
}
