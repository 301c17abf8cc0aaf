//! Finds the stored metric sets whose list of metrics no sampler reports, because maestro does not reach it.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::comparison::{ArrivedSets, surveyed_copies};
use crate::controller::cluster::views::DaemonViews;
use crate::controller::daemon::UnreportedSet;
use crate::controller::state::ClusterState;
use crate::util::Name;

/// Returns these sets for each storing aggregator that holds any sets at all.
pub(super) fn find(state: &ClusterState, arrived: &BTreeMap<&Name, ArrivedSets>) -> Vec<(Name, Vec<UnreportedSet>)> {
    let mut all = Vec::new();
    for (group, arrived) in
        arrived.iter().filter(|(name, _)| state.group(name).is_some_and(|own| !own.stores.is_empty()))
    {
        let lacks_report = |set: &Arc<str>| {
            arrived.get(set).is_some_and(|own| !state.daemons.report(&own.sampler).is_some_and(|report| report.is_up()))
        };
        for (aggregator, copies) in surveyed_copies(state, group).into_iter().filter(|(_, own)| !own.sets.is_empty()) {
            let sets = copies.all().filter(|(set, _)| lacks_report(set)).map(|(set, copy)| UnreportedSet {
                set: Arc::clone(set),
                schema: Arc::clone(&copy.schema),
                is_advancing: copy.is_known && copy.previous_sampled_at < copy.sampled_at,
            });
            all.push((aggregator.clone(), sets.collect()));
        }
    }
    all
}
