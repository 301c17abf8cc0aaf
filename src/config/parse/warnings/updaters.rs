//! Warns about updaters that match no producer or no metric set, or that wait for a push in vain.

use std::cell::LazyCell;

use super::data::{SampledData, default_set_names, has_only_default_set_names};
use crate::config::model::{AggregatorGroup, Cluster, MatchField, Pushing, Relations, Updater};
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::places::ClusterPart;
use crate::util::hostlist;
use crate::util::regex::matches_any;

/// Returns whether there was a warning.
pub(super) fn check(cluster: &Cluster, relations: &Relations, data: &SampledData, report: &Report) -> bool {
    let mut has_warned = false;
    let knows_set_names = data.is_complete && has_only_default_set_names(cluster);
    let all = cluster.samplers.values().flat_map(|entry| &entry.daemons);
    for (name, group) in &cluster.groups {
        // Advertised producers are named after their hosts, and the file need not list their daemons.
        let listens = !group.listeners.is_empty();
        if listens && relations.daemons_advertising_to(name).next().is_none() {
            continue;
        }
        let likely = LazyCell::new(|| Vec::from_iter(relations.all_upstream_daemons(cluster, name)));
        for updater in &group.updaters {
            if !listens {
                has_warned |= check_producers(group, updater, report);
            }
            let matches = |field| updater.sets.iter().filter(move |set| set.field == field).map(|set| &*set.regex);
            let by_schema: Vec<&str> = matches(MatchField::Schema).collect();
            let by_instance: Vec<&str> = matches(MatchField::Instance).collect();
            let finds_schema = by_schema.iter().any(|regex| !data.is_complete || matches_any(regex, &data.schemas));
            let finds_set = |suffix| {
                // The sets that reach the group come first, so that the search ends early.
                let names = || default_set_names(cluster, relations, likely.iter().copied().chain(all.clone()), suffix);
                by_instance.iter().any(|regex| !knows_set_names || matches_any(regex, names()))
            };
            if updater.sets.is_empty() || finds_schema || finds_set(|plugin| &plugin.instance) {
                continue;
            }
            let help = match by_schema.first() {
                Some(regex) => data.unknown_schema_help(regex),
                None => format!(
                    "match the names of the metric sets, such as `{}`",
                    default_set_names(cluster, relations, all.clone(), |plugin| &plugin.instance)
                        .next()
                        .unwrap_or_default()
                ),
            };
            // LDMS 4.4 names the sets after the library of their plugin.
            let versions = if finds_set(|plugin| &plugin.plugin) { "on LDMS 4.5, " } else { "" };
            let message = format!("{versions}`sets` matches no metric set, so this updater will collect nothing");
            report.warn_at(&ClusterPart::Sets(updater.name.clone()), message, help);
            has_warned = true;
        }
    }
    has_warned
}

/// `cluster` must be resolved for the daemons.
pub(super) fn check_push(cluster: &Cluster, relations: &Relations, report: &Report) {
    const HELP: &str = "write `mode: onchange`, which sends each new sample, or remove `mode`";
    for (name, group) in &cluster.groups {
        for updater in &group.updaters {
            let place = ClusterPart::Mode(updater.name.clone());
            match cluster.pushing(relations, name, updater) {
                Pushing::Harmless => {}
                Pushing::Unknown => report.note_at(
                    &place,
                    "with `mode: push`, this updater gets only the sets that a sampler plugin pushes itself".to_owned(),
                    format!("unless your plugins do that, {HELP}"),
                ),
                Pushing::Never => report.warn_at(
                    &place,
                    "with `mode: push`, this updater will collect nothing from the sampler plugins of LDMS",
                    HELP,
                ),
            }
        }
    }
}

fn check_producers(group: &AggregatorGroup, updater: &Updater, report: &Report) -> bool {
    let names = || group.producers.keys();
    let matches = |text: &String| group.producers.contains_key(&text.as_str().into()) || matches_any(text, names());
    if group.producers.is_empty() || updater.producers.iter().any(matches) {
        return false;
    }
    let help =
        format!("remove `producers` to collect from all producers, or match some of `{}`", hostlist::fold(names()));
    report.warn_at(
        &ClusterPart::Producers(updater.name.clone()),
        "`producers` matches no producer of the group, so this updater will collect nothing",
        help,
    );
    true
}
