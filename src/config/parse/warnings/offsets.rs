//! Warns about updaters that fetch close to an update of their sources, but not so close that maestro moves them.

use crate::config::model::{Cluster, Relations};
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::places::ClusterPart;

pub(super) fn check(cluster: &Cluster, relations: &Relations, report: &Report) {
    let mut cluster = cluster.clone();
    cluster.omit_displaced_offsets(relations);
    for found in cluster.schedules(relations).collisions {
        let message = format!("this updater {}", found.describe());
        let position = report
            .position_of(&ClusterPart::Offset(found.updater.clone()))
            .filter(|position| !report.has_diagnostic_at(*position));
        if let Some(position) = position {
            report.warning(position, message, found.help());
        }
    }
}
