//! Warns about `auto` updaters that fetch too rarely, by their own settings or by the order of the updaters upstream.
//!
//! Each `pull` updater of a metric set replaces the set's update hint with its own schedule. They do that in the order of
//! their names, so an `auto` updater downstream follows the last one.

use std::collections::BTreeSet;

use crate::config::model::{
    AggregatorGroup, AutoFault, AutoLoss, Cluster, Coverage, Plugin, Relations, Updater, UpdaterMode,
};
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::places::ClusterPart;
use crate::util::Name;

/// `cluster` must be [resolved](Cluster::resolved_for_daemons).
pub(super) fn check(cluster: &Cluster, relations: &Relations, report: &Report) {
    for AutoLoss { group, updater, plugin, fault } in cluster.auto_losses(relations) {
        let name = &plugin.instance;
        let (message, help) = match fault {
            AutoFault::NoHint => (
                format!(
                    "the metric sets of `{name}` have no update hint on LDMS 4.5, so this `auto` updater will fetch them \
                     only every {}",
                    updater.interval.in_units()
                ),
                "give the updater the `interval` of that plugin",
            ),
            AutoFault::Overrun => (
                format!(
                    "each `auto` level adds to the offset, which reaches the interval in `{group}`, so this updater will \
                     miss at least half of the samples of `{name}`"
                ),
                "use `mode: pull` in that group",
            ),
        };
        report.warn_at(&ClusterPart::Mode(updater.name.clone()), message, help);
    }
    for (name, group) in cluster.groups.iter().filter(|(_, group)| group.updaters.len() > 1) {
        let above: BTreeSet<&Name> = group.aggregators.iter().flat_map(|name| relations.groups_above(name)).collect();
        let has_auto = |group: &AggregatorGroup| group.updaters.iter().any(|updater| updater.mode == UpdaterMode::Auto);
        let next = above
            .into_iter()
            .filter_map(|name| Some((name, cluster.groups.get(name).filter(|group| has_auto(group))?)));
        for (next_name, next) in next {
            if let Some((last, schema)) = slowed_set(cluster, relations, name, next) {
                let interval = last.interval.in_units();
                report.warn_at(
                    &ClusterPart::Offset(last.name.clone()),
                    format!(
                        "this updater replaces the update hint of `{schema}`, so the `auto` updater of `{next_name}` will \
                         fetch it only every {interval}"
                    ),
                    format!("give the updaters `sets` that do not overlap, or use `mode: pull` in `{next_name}`"),
                );
            }
        }
    }
}

/// Returns the schema of a set that `next` fetches less often than the group `name` gets its samples, and the updater
/// that causes this.
fn slowed_set<'a>(
    cluster: &'a Cluster,
    relations: &'a Relations,
    name: &'a Name,
    next: &AggregatorGroup,
) -> Option<(&'a Updater, &'a str)> {
    let group = cluster.groups.get(name)?;
    let (own, following) = (group.updaters_with_coverage()?, next.updaters_with_coverage()?);
    let upstream = relations.all_upstream_daemons(cluster, name);
    let mut samplers = upstream.filter_map(|name| Some((name, cluster.daemons.get(name)?)));
    samplers.find_map(|(sampler, daemon)| {
        let producer = relations.collected_by(sampler).iter().find(|(by, _)| by == name).map(|(_, producer)| producer);
        let covers = |updater: &Updater, coverage: &Coverage| {
            producer.map_or_else(|| updater.producers == [".*"], |producer| coverage.has(producer))
        };
        relations.plugins_of(cluster, sampler).find_map(|plugin: &Plugin| {
            let (set, schema) = (plugin.set_name_on(daemon), plugin.schema()?);
            let pulling = own.iter().filter(|(updater, coverage)| {
                updater.mode == UpdaterMode::Pull && covers(updater, coverage) && coverage.may_fetch(&set, schema)
            });
            let (last, _) = pulling.clone().max_by_key(|(updater, _)| updater.name.as_str())?;
            let arrives_us =
                pulling.filter_map(|(updater, _)| updater.interval.us()).min()?.max(plugin.interval.as_ref()?.us()?);
            let hint_us = last.interval.us().filter(|us| *us > arrives_us)?;
            let mut fetching = following.iter().filter(|(_, coverage)| coverage.may_fetch(&set, schema));
            let is_slow = |updater: &Updater| match updater.mode {
                UpdaterMode::Auto => true,
                UpdaterMode::Pull => updater.interval.us() >= Some(hint_us),
                UpdaterMode::Push | UpdaterMode::OnChange => false,
            };
            let follows_hint = fetching.clone().any(|(updater, _)| updater.mode == UpdaterMode::Auto);
            (follows_hint && fetching.all(|(updater, _)| is_slow(updater))).then_some((*last, schema))
        })
    })
}
