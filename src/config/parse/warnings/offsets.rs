//! Warns about updaters that fetch at almost the same instant as their sources update.

use crate::config::model::{Cluster, Relations};
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::places::ClusterPart;

pub(super) fn check(cluster: &Cluster, relations: &Relations, report: &Report) {
    for found in cluster.collisions(relations) {
        let message = format!("this updater {}", found.describe());
        let position = report
            .position_of(&ClusterPart::Offset(found.updater.clone()))
            .filter(|position| !report.has_diagnostic_at(*position));
        if let Some(position) = position {
            report.warning(position, message, found.help());
        }
    }
}
