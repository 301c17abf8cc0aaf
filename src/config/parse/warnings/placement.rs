//! Warns about groups in which the choice of the aggregator decides whether a metric set is stored.

use std::collections::BTreeMap;

use crate::config::model::{Cluster, Relations, Routes};
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::places::ClusterPart;
use crate::util::{Name, NameSet};

/// `cluster` must be [resolved](Cluster::resolved_for_daemons).
pub(super) fn check(cluster: &Cluster, relations: &Relations, report: &Report) {
    let routes = Routes::of(cluster, relations);
    for group in cluster.groups.keys() {
        let mut members_by_loss: BTreeMap<String, NameSet> = BTreeMap::new();
        for (member, producers) in routes.unstored_through(group) {
            members_by_loss.entry(producers.excerpt()).or_default().insert(Name::clone(member));
        }
        for (producers, members) in members_by_loss {
            let members = members.excerpt();
            report.warn_at(
                &ClusterPart::Peers(group.clone()),
                format!("data from `{producers}` is not stored while `{members}` collects it"),
                "maestro may give a producer to any member of the group. Make the downstream updaters and stores treat \
                 all members alike, or split the group",
            );
        }
    }
}
