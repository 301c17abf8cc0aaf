//! How often the metric sets of a group yield a row, which determines how many samples a move loses.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{AggregatorGroup, Cluster, Plugin, Relations, UpdaterMode};
use crate::util::Name;
use crate::util::time::micros;

/// `load --wait` does not await the samples of longer intervals.
pub(crate) const MAX_AWAITED_INTERVAL: Duration = Duration::from_mins(2);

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

/// The extremes among all sampler plugins of a cluster, which can have a plugin for each node.
#[derive(Debug, Clone, Copy)]
pub(crate) struct FastestPlugins {
    /// The shortest known interval.
    pub(crate) interval: Option<Duration>,
    /// The shortest time for which a plugin buffers its samples.
    pub(crate) buffer_time: Option<Duration>,
    has_buffers: bool,
}

impl FastestPlugins {
    pub(crate) fn of(cluster: &Cluster) -> FastestPlugins {
        let interval = |plugin: &Plugin| plugin.interval.as_ref()?.duration().filter(|interval| !interval.is_zero());
        let buffer_time = |plugin: &Plugin| {
            Some(interval(plugin)?.saturating_mul(u32::try_from(plugin.buffered_samples()).unwrap_or(u32::MAX)))
        };
        FastestPlugins {
            interval: cluster.plugins.values().filter_map(interval).min(),
            buffer_time: cluster.plugins.values().filter_map(buffer_time).min(),
            has_buffers: cluster.plugins.values().any(|plugin| plugin.buffered_samples() > 1),
        }
    }
}

impl Pace {
    /// Returns `None` if only the daemons know the intervals.
    pub(crate) fn of(
        cluster: &Cluster,
        relations: &Relations,
        fastest: FastestPlugins,
        group: &AggregatorGroup,
    ) -> Option<Pace> {
        let downstream: BTreeSet<&Name> =
            group.aggregators.iter().flat_map(|name| relations.groups_above(name)).collect();
        let fetched_downstream =
            downstream.iter().filter_map(|name| cluster.groups.get(*name)).map(fetch_interval).min();
        let interval =
            [fastest.interval, fetch_interval(group), fetched_downstream.flatten()].into_iter().flatten().max()?;
        (!interval.is_zero()).then(|| Pace {
            interval_us: micros(interval),
            has_downstream: !downstream.is_empty(),
            buffered_samples: fastest
                .has_buffers
                .then(|| buffered_samples(cluster, relations, group))
                .flatten()
                .unwrap_or(0),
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
    let entries = relations.all_upstream_daemons(cluster, name).flat_map(|daemon| relations.sampler_groups_of(daemon));
    let keys: BTreeSet<&Name> =
        entries.filter_map(|entry| cluster.samplers.get(entry)).flat_map(|entry| &entry.plugins).collect();
    keys.into_iter().filter_map(|key| cluster.plugins.get(key)).map(Plugin::buffered_samples).max()?.checked_sub(1)
}
