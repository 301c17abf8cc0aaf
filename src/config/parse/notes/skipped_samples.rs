//! Notes the plugins that sample faster than all their updaters fetch.

use std::collections::BTreeSet;

use crate::config::model::{AggregatorGroup, Cluster, Daemon, Plugin, Relations, Updater, UpdaterMode};
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::places::ClusterPart;
use crate::util::Name;

pub(super) fn check(cluster: &Cluster, relations: &Relations, report: &Report) {
    for (entry, samplers) in &cluster.samplers {
        // The daemons of an entry differ little, so one stands for all that a group collects.
        let mut seen = BTreeSet::new();
        let routes = samplers.daemons.iter().flat_map(|name| relations.groups_above(name).map(move |by| (name, by)));
        for (name, by) in routes.filter(|(_, by)| seen.insert(*by)) {
            let (Some(daemon), Some(group)) = (cluster.daemons.get(name), cluster.groups.get(by)) else { continue };
            let producer = relations.collected_by(name).iter().find(|(other, _)| other == by).map(|(_, own)| own);
            for plugin in samplers.plugins.iter().filter_map(|key| cluster.plugins.get(key)) {
                let Some((updater, interval)) = too_slow(plugin, daemon, producer, group).zip(plugin.interval.as_ref())
                else {
                    continue;
                };
                report.note_at(
                    &ClusterPart::Samplers(entry.clone()),
                    format!(
                        "`{}` samples every {}, but `{by}` fetches it only every {}, and skips the other samples",
                        plugin.instance,
                        interval.in_units(),
                        updater.interval.in_units()
                    ),
                    "to collect every sample, give the plugin and its updater the same `interval`".to_owned(),
                );
            }
        }
    }
}

/// Returns the fastest updater of a plugin's metric set, if even that is certain to skip samples.
fn too_slow<'g>(
    plugin: &Plugin,
    daemon: &Daemon,
    producer: Option<&Name>,
    group: &'g AggregatorGroup,
) -> Option<&'g Updater> {
    // A set with `set_array_card` keeps several samples.
    if !plugin.makes_sets() || plugin.option("set_array_card").is_some() {
        return None;
    }
    let (sampled_us, set) = (plugin.interval.as_ref()?.us()?, plugin.set_name_on(daemon));
    let fetching = group.updaters_with_coverage()?.into_iter().filter(|(updater, coverage)| {
        producer.is_none_or(|producer| coverage.has(producer))
            && (updater.sets.is_empty() || plugin.schema().is_none_or(|schema| coverage.may_fetch(&set, schema)))
    });
    let fetching: Vec<&Updater> = fetching.map(|(updater, _)| updater).collect();
    let is_slow = |updater: &&Updater| updater.mode == UpdaterMode::Pull && updater.interval.us() > Some(sampled_us);
    if fetching.iter().all(is_slow) { fetching.into_iter().min_by_key(|updater| updater.interval.us()) } else { None }
}
