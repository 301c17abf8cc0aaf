//! Warns about metric sets that a storage policy would store, and that no updater brings to it.

use std::collections::BTreeMap;

use crate::config::model::{AggregatorGroup, Cluster, Relations, Routes, SetIdentity, Updater};
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::places::ClusterPart;
use crate::util::HasVariable;
use crate::util::NameSet;

/// `cluster` must be [resolved](Cluster::resolved_for_daemons).
pub(super) fn check(cluster: &Cluster, relations: &Relations, report: &Report) {
    let selects_producers = |group: &AggregatorGroup| group.updaters.iter().any(|updater| updater.producers != [".*"]);
    let pulls_all = |updater: &Updater| updater.sets.is_empty() || updater.sets.iter().any(|set| set.regex == ".*");
    let selects_sets = |group: &AggregatorGroup| !group.updaters.iter().all(pulls_all);
    if !cluster.groups.values().any(|group| selects_producers(group) || selects_sets(group)) {
        return;
    }
    let routes = Routes::of(cluster, relations);
    let mut unpulled: BTreeMap<_, NameSet> = BTreeMap::new();
    for (name, daemon) in &cluster.daemons {
        // The host of an advertising sampler chooses the name of its producer.
        if relations.advertises_to(name).filter_map(|group| cluster.groups.get(group)).any(selects_producers) {
            continue;
        }
        for plugin in relations.plugins_of(cluster, name).filter(|plugin| plugin.makes_sets()) {
            let set = plugin.set_name_on(daemon);
            if let Some(schema) = plugin.schema().filter(|_| !set.has_variable())
                && let Some(policy) = routes.unserved_policy(name, SetIdentity { name: &set, schema })
            {
                unpulled.entry((policy, schema)).or_default().insert(name.clone());
            }
        }
    }
    for (((group, policy), schema), samplers) in unpulled {
        report.warn_at(
            &ClusterPart::Selection(group.clone(), policy.clone()),
            format!("no updater pulls schema `{schema}` from `{}` to store `{policy}`", samplers.excerpt()),
            "check `sets` and `producers` of the updaters on each level, or remove the plugin from these samplers",
        );
    }
}
