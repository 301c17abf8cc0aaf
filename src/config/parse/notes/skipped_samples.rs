//! Notes the plugins that sample faster than a level on their way fetches.

use crate::config::model::{Cluster, Relations, Routes};
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::places::ClusterPart;

/// `cluster` must be [resolved](Cluster::resolved_for_daemons).
pub(super) fn check(cluster: &Cluster, relations: &Relations, report: &Report) {
    for (skip, daemons) in Routes::of(cluster, relations).skips() {
        let entry = daemons.iter().flat_map(|daemon| relations.sampler_groups_of(daemon)).find(|entry| {
            let mut plugins = cluster.samplers[*entry].plugins.iter().filter_map(|key| cluster.plugins.get(key));
            plugins.any(|plugin| plugin.instance == *skip.plugin)
        });
        report.note_at(
            &entry.map_or_else(|| ClusterPart::Peers(skip.group.clone()), |entry| ClusterPart::Samplers(entry.clone())),
            format!("{}, and skips the other samples of `{}`", skip.describe(), daemons.excerpt()),
            "to collect every sample, give the plugin and its updater on each level the same `interval`".to_owned(),
        );
    }
}
