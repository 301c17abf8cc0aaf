//! Gives advice about a configuration that works, but could work better.

use std::sync::Arc;

use crate::config::model::{Cluster, Relations, Updater};
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::places::ClusterPart;

pub(super) fn check(cluster: &Cluster, report: &Report) {
    let relations = Relations::of(cluster);
    note_inexact_moves(cluster, &relations, report);
}

/// Notes explicit offsets with which a move stores samples twice, if the offsets that maestro would choose avoid that.
fn note_inexact_moves(cluster: &Cluster, relations: &Relations, report: &Report) {
    if cluster.groups.values().all(|group| group.aggregators.len() < 2) {
        return;
    }
    let mut written = cluster.clone();
    written.resolve_interval_variables();
    let exact = written.updaters_in_step(relations);
    let mut omitted = written.clone();
    omitted.groups.values_mut().flat_map(|group| &mut group.updaters).for_each(|updater| updater.offset = None);
    omitted.plugins.values_mut().for_each(|plugin| plugin.offset = None);
    let could_be_exact = omitted.updaters_in_step(relations);
    let Some(inexact) = could_be_exact.keys().find(|name| !exact.contains_key(*name)) else { return };

    let mut offsets = vec!["0s for the sampler plugins".to_owned()];
    for (name, group) in &Arc::new(omitted).resolved_for_daemons().groups {
        let describe = |updater: &Updater| Some(format!("{} for `{name}`", updater.offset.as_ref()?.in_units()));
        offsets.extend(
            group.updaters.iter().filter(|updater| could_be_exact.contains_key(&updater.name)).filter_map(describe),
        );
    }
    offsets.dedup();
    report.note_at(
        &ClusterPart::Offset(inexact.clone()),
        "with the offsets of this updater and its sources, a move of a producer can store a sample twice".to_owned(),
        format!("for exact moves, omit the offsets, or write {}", offsets.join(", ")),
    );
}
