//! Warns about updaters that match no producer or no metric set.

use super::data;
use super::data::SampledData;
use crate::config::model::{AggregatorGroup, Cluster, MatchField, Relations, Updater};
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::places::ClusterPart;
use crate::util::regex::matches_any;
use crate::util::{Name, hostlist};

pub(super) fn check(cluster: &Cluster, relations: &Relations, data: &SampledData, report: &Report) {
    let mut instances = None;
    for (name, group) in &cluster.groups {
        // The file does not always list the daemons that advertise themselves. Their producers are named after their
        // hosts.
        if !group.listeners.is_empty() || relations.daemons_advertising_to(name).next().is_some() {
            continue;
        }
        for updater in &group.updaters {
            check_producers(group, updater, report);
            let matches = |field| updater.sets.iter().filter(move |set| set.field == field).map(|set| &*set.regex);
            let by_schema: Vec<&str> = matches(MatchField::Schema).collect();
            let by_instance: Vec<&str> = matches(MatchField::Instance).collect();
            let finds_schema = by_schema.iter().any(|regex| !data.is_complete || matches_any(regex, &data.schemas));
            let finds_instance = by_instance.iter().any(|regex| {
                // The expression is usually `.*`, which matches the first name.
                let (instances, is_complete) = instances.get_or_insert_with(|| data::instances(cluster));
                !*is_complete || !data.is_complete || matches_any(regex, &*instances)
            });
            if updater.sets.is_empty() || finds_schema || finds_instance {
                continue;
            }
            let help = match (by_schema.as_slice(), &instances) {
                ([regex, ..], _) => data.unknown_schema_help(regex),
                (_, Some((names, _))) => format!(
                    "match the names of the metric sets, such as `{}`",
                    names.first().map_or("", String::as_str)
                ),
                _ => continue,
            };
            let message = "`sets` matches no metric set, so this updater will collect nothing";
            report.warn_at(&ClusterPart::Sets(updater.name.clone()), message, help);
        }
    }
}

fn check_producers(group: &AggregatorGroup, updater: &Updater, report: &Report) {
    let names: Vec<&Name> = group.producers.keys().collect();
    if names.is_empty() || updater.producers.iter().any(|regex| matches_any(regex, &names)) {
        return;
    }
    let help =
        format!("remove `producers` to collect from all producers, or match some of `{}`", hostlist::fold(&names));
    report.warn_at(
        &ClusterPart::Producers(updater.name.clone()),
        "`producers` matches no producer of the group, so this updater will collect nothing",
        help,
    );
}
