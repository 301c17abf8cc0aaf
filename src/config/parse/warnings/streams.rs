//! Warns about streams and messages that do not reach the plugin that is waiting for them.

use std::collections::BTreeMap;

use crate::config::model::{Cluster, MessagingService, Plugin, Relations};
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::places::ClusterPart;
use crate::util::HasVariable;
use crate::util::regex::matches_any;
use crate::util::{Name, hostlist};

pub(super) fn check(cluster: &Cluster, relations: &Relations, report: &Report) {
    warn_about_disabled_services(cluster, relations, report);
    for (name, group) in &cluster.groups {
        let Some(aggregator) = group.aggregators.first() else { continue };
        // A plugin that only samples may be waiting for the events of its own host.
        for plugin in relations.plugins_of(cluster, aggregator).filter(|plugin| plugin.stores()) {
            for source in plugin.sources().filter(|source| !source.has_variable()) {
                warn_about_missing_subscription(cluster, relations, name, plugin, source, report);
            }
        }
    }
}

/// Warns if a group between the samplers and the plugin of `storing` does not subscribe to the plugin's `source`.
fn warn_about_missing_subscription(
    cluster: &Cluster,
    relations: &Relations,
    storing: &Name,
    plugin: &Plugin,
    source: &str,
    report: &Report,
) {
    let subscribes = |group: &Name| {
        let subscriptions = cluster.groups.get(group).into_iter().flat_map(|group| &group.subscriptions);
        let mut usable = subscriptions.filter(|each| plugin.services().iter().any(|service| service.carries(each)));
        usable.any(|each| each.sources().any(|pattern| pattern == source || matches_any(pattern, [source])))
    };
    let Some(group) = first_unsubscribed_group(relations, storing, &subscribes) else { return };
    let key = if plugin.services() == [MessagingService::Messages] { "message_tag" } else { "stream" };
    let consequence = match relations.all_upstream_groups(group).into_iter().find(|upstream| subscribes(upstream)) {
        Some(upstream) => format!("it ends at `{upstream}`"),
        None => "nothing from the samplers arrives".to_owned(),
    };
    report.warn_at(
        &ClusterPart::Peers(group.clone()),
        format!(
            "plugin `{}` of `{storing}` stores `{source}`, but `{group}` does not subscribe to it, so {consequence}",
            plugin.instance
        ),
        format!("add `subscribe: [ {{ {key}: {source} }} ]` to this aggregators entry; each level needs its own"),
    );
}

/// Follows the subscriptions upstream from `group`, and returns a group that breaks the path to the samplers because it
/// does not subscribe. One complete path is enough, because only some samplers may publish.
fn first_unsubscribed_group<'a>(
    relations: &'a Relations,
    group: &'a Name,
    subscribes: &dyn Fn(&Name) -> bool,
) -> Option<&'a Name> {
    if !subscribes(group) {
        return Some(group);
    }
    // The comparison of levels ends the search in groups that collect from each other.
    let upstream = relations.groups_below(group).filter(|below| relations.level_of(below) < relations.level_of(group));
    let gaps: Option<Vec<&Name>> =
        upstream.map(|below| first_unsubscribed_group(relations, below, subscribes)).collect();
    gaps?.first().copied()
}

fn warn_about_disabled_services(cluster: &Cluster, relations: &Relations, report: &Report) {
    let mut affected: BTreeMap<(&Name, MessagingService, &Name), Vec<&Name>> = BTreeMap::new();
    for daemon in cluster.daemons.values() {
        for service in daemon.disabled_services() {
            for plugin in relations.plugins_of(cluster, &daemon.name).filter(|plugin| plugin.services() == [service]) {
                affected.entry((&daemon.group, service, &plugin.instance)).or_default().push(&daemon.name);
            }
        }
    }
    for ((entry, service, plugin), daemons) in affected {
        report.warn_at(
            &ClusterPart::Endpoints(entry.clone()),
            format!(
                "the {service} of `{}` is disabled, so plugin `{plugin}` will receive nothing",
                hostlist::fold(daemons)
            ),
            format!("remove `{}: false` from this daemon entry", service.word()),
        );
    }
}
