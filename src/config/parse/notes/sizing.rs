//! Notes the groups with more metric sets than the manual's sizing rule allows.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::config::model::{AggregatorGroup, Cluster, Relations, Routes, Ticks, Updater, UpdaterMode};
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::places::ClusterPart;
use crate::util::words::pluralize;
use crate::util::{Name, WallTime};

/// The metric sets per second that one aggregator may fetch with the default gap between levels.
const SETS_PER_SECOND: f64 = 2_500.0;
/// The default gap, as a share of the interval.
const DEFAULT_GAP: f64 = 0.1;

/// `cluster` must be [resolved](Cluster::resolved_for_daemons).
pub(super) fn check(cluster: &Cluster, relations: &Relations, report: &Report) {
    // The aggregators that are left after a failure.
    let working = |group: &AggregatorGroup| group.aggregators.len().saturating_sub(1).max(1);
    let allowed = |group: &AggregatorGroup| SETS_PER_SECOND * gap_factor(cluster, relations, group);
    let may_exceed = |(name, group): (&Name, &AggregatorGroup)| {
        highest_rate(cluster, relations, name) > allowed(group) * working(group) as f64
    };
    if !cluster.groups.iter().any(may_exceed) {
        return;
    }
    let routes = Routes::of(cluster, relations);
    let mut loads: BTreeMap<&Name, BTreeMap<Duration, usize>> = BTreeMap::new();
    for daemon in cluster.daemons.keys() {
        for plugin in relations.plugins_of(cluster, daemon).filter(|plugin| plugin.makes_sets()) {
            for (group, interval) in routes.fetch_intervals(daemon, plugin) {
                *loads.entry(group).or_default().entry(interval).or_default() += 1;
            }
        }
    }
    for (name, load) in loads {
        let group = &cluster.groups[name];
        let rate: f64 = load.iter().map(|(interval, sets)| *sets as f64 / interval.as_secs_f64()).sum();
        let allowed = allowed(group);
        let needed = (rate / allowed).ceil() as usize;
        if needed > working(group) {
            report.note_at(
                &ClusterPart::Peers(name.clone()),
                format!(
                    "`{name}` fetches at least {rate:.0} metric sets per second with {}, and each may fetch {allowed:.0}",
                    pluralize(group.aggregators.len(), "aggregator")
                ),
                format!("give the group {} aggregators, one of them for a failover, or use longer intervals or wider offsets", needed + 1),
            );
        }
    }
}

/// Returns how many sets per second a group would fetch if no updater left any out. That is much quicker to count.
fn highest_rate(cluster: &Cluster, relations: &Relations, group: &Name) -> f64 {
    let updaters = &cluster.groups[group].updaters;
    let pull_interval = |updater: &Updater| updater.interval.duration().filter(|_| updater.mode == UpdaterMode::Pull);
    let fastest = updaters.iter().map(pull_interval).min().flatten();
    let rate_of = |daemon: &Name| -> f64 {
        let plugins = relations.plugins_of(cluster, daemon).filter(|plugin| plugin.makes_sets());
        let intervals = plugins.filter_map(|plugin| fastest.or_else(|| plugin.interval.as_ref()?.duration()));
        intervals.map(|interval| interval.as_secs_f64().recip()).sum()
    };
    // The name of an entry is its hostlist, which can be too long to hash for each daemon.
    let mut by_entries: BTreeMap<&[Name], f64> = BTreeMap::new();
    let daemons = relations.all_upstream_daemons(cluster, group);
    daemons
        .map(|daemon| *by_entries.entry(relations.sampler_groups_of(daemon)).or_insert_with(|| rate_of(daemon)))
        .sum()
}

/// Returns the gap to the next level, as a multiple of the default one. Only written offsets change it.
fn gap_factor(cluster: &Cluster, relations: &Relations, group: &AggregatorGroup) -> f64 {
    let ticks = |updater: &Updater| Ticks::of(Some(&updater.interval), updater.offset.as_ref());
    let above = group.aggregators.iter().flat_map(|aggregator| relations.groups_above(aggregator));
    let next = above.filter_map(|name| cluster.groups.get(name)).flat_map(|next| &next.updaters);
    let factors = next.flat_map(|later| {
        group.updaters.iter().filter_map(ticks).map(move |own| {
            let written = ticks(later).filter(|_| !later.has_default_offset && later.mode == UpdaterMode::Pull);
            let gap = written.map(|later| later.until_next(own.next_after(WallTime::ORIGIN)));
            gap.map_or(1.0, |gap| gap.min(own.interval()).div_duration_f64(own.interval()) / DEFAULT_GAP)
        })
    });
    factors.reduce(f64::min).unwrap_or(1.0)
}
