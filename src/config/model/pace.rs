//! How often the metric sets of a group yield a row, which determines how many samples a move loses.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{AggregatorGroup, Cluster, Plugin, Relations, UpdaterMode};
use crate::util::Name;
use crate::util::time::micros;

/// The pace of a group's fastest metric sets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pace {
    /// The time between two samples that pass through the group and the next level. Never zero.
    pub interval_us: u64,
    /// Whether other aggregators collect from the group.
    pub has_downstream: bool,
    /// The most samples that a metric set holds besides its newest (`set_array_card`).
    #[serde(default)]
    pub buffered_samples: u64,
}

impl Pace {
    /// Returns `None` if only the daemons know the intervals.
    pub(crate) fn of(cluster: &Cluster, relations: &Relations, group: &AggregatorGroup) -> Option<Pace> {
        let downstream: Vec<&Name> = group.aggregators.iter().flat_map(|name| relations.groups_above(name)).collect();
        let sampled = cluster.plugins.values().filter_map(|plugin| plugin.interval.as_ref()?.duration()).min();
        let fetched_downstream =
            downstream.iter().filter_map(|name| cluster.groups.get(*name)).map(fetch_interval).min();
        let interval = [sampled, fetch_interval(group), fetched_downstream.flatten()].into_iter().flatten().max()?;
        (!interval.is_zero()).then(|| Pace {
            interval_us: micros(interval),
            has_downstream: !downstream.is_empty(),
            buffered_samples: buffered_samples(cluster, relations, group).unwrap_or(0),
        })
    }

    pub(crate) fn interval(self) -> Duration {
        Duration::from_micros(self.interval_us)
    }
}

/// Returns the shortest interval of a group's updaters; `None` if one of them follows the samplers.
fn fetch_interval(group: &AggregatorGroup) -> Option<Duration> {
    let updaters = group.updaters.iter();
    updaters.map(|updater| updater.interval.duration().filter(|_| updater.mode == UpdaterMode::Pull)).min()?
}

/// Returns the largest buffer of the plugins whose metric sets pass through a group.
fn buffered_samples(cluster: &Cluster, relations: &Relations, group: &AggregatorGroup) -> Option<u64> {
    let name = relations.group_of(group.aggregators.first()?)?;
    let upstream = relations.all_upstream_groups(name);
    let passes = |daemon: &Name| relations.groups_above(daemon).any(|above| above == name || upstream.contains(above));
    let of_samplers = cluster.samplers.values().filter_map(|samplers| {
        let plugins = samplers.plugins.iter().filter_map(|key| cluster.plugins.get(key));
        let most = plugins.map(Plugin::buffered_samples).max().filter(|most| *most > 1)?;
        samplers.daemons.iter().any(passes).then_some(most - 1)
    });
    of_samplers.max()
}
