//! Estimates how many samples a change loses, based on measurements with real daemons
//! ([`crate::ldmsd::operations::moving`], [`crate::ldmsd::operations::plugins`]).
//!
//! An aggregator looks up a new set at a tick of its updater, and then does not update it for a second
//! ([`crate::ldmsd::operations::ticks`]). The first samples of the set are therefore not fetched: two at an interval of
//! 1 s, one at 10 s, six at 200 ms.

use std::fmt;

use serde::Serialize;

use crate::config::model::{AggregatorGroup, Pace};
use crate::desired::IndexedCluster;
use crate::dry_run::MoveLosses;
use crate::ldmsd::timing::{CONNECT_TIME, SETTLING_TIME};
use crate::util::Name;
use crate::util::time::micros;
use crate::util::words::{are, pluralize};

/// How long an aggregator does not update a metric set after looking it up.
const LOOKUP_PAUSE_US: u64 = micros(SETTLING_TIME);
/// The average time from starting a producer until it is connected.
const CONNECT_DELAY_US: u64 = micros(CONNECT_TIME) / 2;

/// The loss that a change causes, ordered by increasing severity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(tag = "kind", content = "samples", rename_all = "snake_case")]
pub enum Loss {
    #[serde(rename = "none")]
    Nothing,
    /// The result depends on something that a preview cannot check.
    Unknown,
    /// The approximate number of lost samples per metric set, on downstream aggregators only.
    #[serde(rename = "downstream_samples")]
    SamplesAbove(usize),
    /// The approximate number of lost samples per metric set.
    Samples(usize),
    /// The rows that a store has not yet delivered to its server.
    QueuedRows,
    /// Data is no longer collected or stored.
    Data,
}

/// A sentence, such as `About 2 samples of each metric set are lost.`
impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (count, place) = match *self {
            Loss::Nothing => return f.write_str("No samples are lost."),
            Loss::Unknown => return f.write_str("Whether samples are lost is not verified."),
            Loss::SamplesAbove(count) => (count, " on downstream aggregators"),
            Loss::Samples(0) => return f.write_str("At most 1 sample of each metric set is lost."),
            Loss::Samples(count) => (count, ""),
            Loss::QueuedRows => return f.write_str("Rows that have not yet reached the Kafka broker are lost."),
            Loss::Data => return f.write_str("Data is lost."),
        };
        write!(f, "About {} of each metric set {} lost{place}.", pluralize(count, "sample"), are(count))
    }
}

/// Returns the shortest time for which any sampler buffers its samples. A slower updater misses some.
pub(super) fn buffered_us(site: &IndexedCluster) -> u64 {
    site.fastest_plugins().buffer_time.map_or(LOOKUP_PAUSE_US, micros)
}

/// Returns the loss when a daemon re-creates a metric set. `sampled_us` is the sampling interval, or `None` if only the
/// daemon knows it.
pub(super) fn of_new_set(site: &IndexedCluster, daemon: &Name, sampled_us: Option<u64>) -> Loss {
    worst_downstream_loss(site, daemon, |tick_us| samples(tick_us, sampled_us.unwrap_or(LOOKUP_PAUSE_US), 0))
}

/// Returns the loss when aggregators reconnect to a daemon.
pub(super) fn of_new_connection(site: &IndexedCluster, daemon: &Name) -> Loss {
    let sampled_us = site.fastest_plugins().interval.map_or(LOOKUP_PAUSE_US, micros);
    worst_downstream_loss(site, daemon, |tick_us| samples(tick_us, sampled_us, CONNECT_DELAY_US))
}

/// Returns the loss when aggregators of a group take over producers that another aggregator has just stopped.
pub(super) fn of_takeover(site: &IndexedCluster, group: &Name) -> Loss {
    let producers = site.cluster.groups[group].producers.values();
    let mut daemons = producers.map(|producer| &producer.daemon).chain(site.relations.daemons_advertising_to(group));
    daemons.next().map_or(Loss::Nothing, |daemon| of_new_connection(site, daemon))
}

/// Returns the loss when aggregators of a group hand over producers.
pub(super) fn of_handover(site: &IndexedCluster, group: &AggregatorGroup) -> Loss {
    let count = |samples: u64| usize::try_from(samples).unwrap_or(usize::MAX);
    match Pace::of(&site.cluster, &site.relations, site.fastest_plugins(), group).map(MoveLosses::from) {
        Some(MoveLosses { handover, buffered: 1.., .. }) => Loss::Samples(count(handover)),
        Some(MoveLosses { handover: handover @ 1.., .. }) => Loss::SamplesAbove(count(handover)),
        _ => Loss::Nothing,
    }
}

/// Returns the largest loss at any level downstream of a daemon. `lost` maps an updater's interval to lost samples.
fn worst_downstream_loss(site: &IndexedCluster, daemon: &Name, lost: impl Fn(Option<u64>) -> usize) -> Loss {
    let intervals = site.groups_downstream_of([daemon]).into_iter().flat_map(|name| site.updater_intervals(name));
    intervals.map(|interval| lost(interval.map(micros).filter(|us| *us > 0))).max().map_or(Loss::Nothing, Loss::Samples)
}

/// Returns how many samples are missed if a set must be looked up after a delay of `after_us`. An updater without an
/// interval (`tick_us`) uses the interval of the set.
fn samples(tick_us: Option<u64>, sampled_us: u64, after_us: u64) -> usize {
    let tick_us = tick_us.unwrap_or(sampled_us).max(1);
    let gap_us = after_us + tick_us + tick_us * (LOOKUP_PAUSE_US / tick_us + 1);
    let step_us = tick_us.max(sampled_us);
    usize::try_from((gap_us + step_us / 2) / step_us).unwrap_or(usize::MAX).saturating_sub(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn estimated_loss_matches_real_daemons() {
        const SECOND_US: u64 = 1_000_000;
        let lost =
            |tick_us, sampled_us| [0, CONNECT_DELAY_US].map(|after_us| samples(Some(tick_us), sampled_us, after_us));
        assert_eq!(lost(SECOND_US / 5, SECOND_US / 5), [6, 9]);
        assert_eq!(lost(SECOND_US, SECOND_US), [2, 3]);
        assert_eq!(lost(10 * SECOND_US, 10 * SECOND_US), [1, 1]);
        assert_eq!(lost(SECOND_US, 10 * SECOND_US), [0, 0]);
        assert_eq!(samples(None, SECOND_US, 0), 2);
    }
}
