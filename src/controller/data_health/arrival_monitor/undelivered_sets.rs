//! Finds metric sets that are collected, and that reach no storing aggregator although some placement would store them.
//!
//! The other checks each look for one cause. This one judges the outcome, so it also covers unforeseen causes.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use super::comparison::{ArrivedSets, surveyed_copies};
use crate::config::model::{Routes, SetIdentity};
use crate::controller::data_health::{Cause, Missing};
use crate::controller::facts::copies::is_late;
use crate::controller::state::ClusterState;
use crate::util::{MonoTime, Name};

/// The aggregator that collects each undelivered set, and since when it has done so in vain.
#[derive(Debug, Default)]
pub(super) struct UndeliveredSets(HashMap<Arc<str>, (Name, MonoTime)>);

impl UndeliveredSets {
    /// Returns the undelivered sets, each with the group that collects it from its sampler. `explained` are the sets
    /// for which another check has found a cause.
    pub(super) fn find<'a>(
        &mut self,
        state: &'a ClusterState,
        routes: &Routes<'_>,
        arrived: &BTreeMap<&'a Name, ArrivedSets>,
        explained: &HashSet<Arc<str>>,
        now: MonoTime,
    ) -> Vec<(&'a Name, Missing)> {
        let previous = std::mem::take(&mut self.0);
        let cluster = &state.site.cluster;
        if cluster.groups.values().all(|group| group.stores.is_empty()) {
            return Vec::new();
        }
        let delivered = delivered_sets(state, routes);

        let mut undelivered = Vec::new();
        for (&group, arrived) in arrived {
            let Some(planner) = state.planners.get(group) else { continue };
            for (aggregator, copies) in surveyed_copies(state, group) {
                if !is_surveyed_downstream(state, aggregator) {
                    continue;
                }
                for (set, copy) in
                    copies.all().filter(|(set, _)| !delivered.contains(*set) && !explained.contains(*set))
                {
                    let Some(sampler) = arrived.get(set).map(|arrived| &arrived.sampler) else { continue };
                    let identity = SetIdentity { name: set, schema: &copy.schema };
                    let is_collected_here = copy.is_ready
                        && copy.fetched_after.is_some()
                        && planner.owners().get(&copy.producer) == Some(aggregator)
                        && cluster.daemon_behind(group, &copy.producer) == Some(sampler);
                    if !is_collected_here || !routes.can_reach_store(sampler, identity) {
                        continue;
                    }
                    let known = previous.get(set).filter(|(holder, _)| holder == aggregator);
                    let since = known.map_or(now, |(_, since)| *since);
                    self.0.insert(Arc::clone(set), (aggregator.clone(), since));
                    let interval = state.sampling_interval(sampler, set, &copy.schema);
                    if is_late(now - since, state.schedule.transit_time(group, identity, interval)) {
                        let is_selected = routes.can_reach_store(aggregator, identity);
                        let cause = Cause::NotDelivered { aggregator: aggregator.clone(), is_selected };

                        let mut missing = Missing { since, ..Missing::of(cause, set, copy, sampler.clone(), interval) };
                        for policy in routes.policies_for(&copy.schema) {
                            // The lost samples count once, however many policies miss them.
                            let sampled = missing.sampled.take();
                            undelivered
                                .push((group, Missing { policy: Some(policy.clone()), sampled, ..missing.clone() }));
                        }
                    }
                }
            }
        }
        undelivered
    }

    /// Returns whether a set may soon be reported.
    pub(super) fn has_suspects(&self) -> bool {
        !self.0.is_empty()
    }

    pub(super) fn suspects(&self) -> impl Iterator<Item = &Arc<str>> {
        self.0.keys()
    }
}

/// Returns the sets that are ready on an aggregator with a storage policy for them.
fn delivered_sets<'a>(state: &'a ClusterState, routes: &Routes<'_>) -> HashSet<&'a Arc<str>> {
    let mut delivered = HashSet::new();
    for (group, _) in state.site.cluster.groups.iter().filter(|(_, group)| !group.stores.is_empty()) {
        let copies = surveyed_copies(state, group).into_iter().flat_map(|(_, copies)| copies.all());
        let stored =
            copies.filter(|(_, copy)| copy.is_ready && routes.is_stored_in(group, &copy.producer, &copy.schema));
        let pulled = stored.filter(|(set, copy)| {
            routes.is_pulled(group, &copy.producer, SetIdentity { name: set, schema: &copy.schema }) != Some(false)
        });
        delivered.extend(pulled.map(|(set, _)| set));
    }
    delivered
}

/// Returns whether all levels downstream of an aggregator are up, surveyed and connected. If they are not, their
/// producers are reported as uncollected.
fn is_surveyed_downstream(state: &ClusterState, aggregator: &Name) -> bool {
    let relations = &state.site.relations;
    let level_of = |daemon: &Name| relations.group_of(daemon).map(|group| relations.level_of(group));
    let connections = state.connections_to(aggregator);
    relations.groups_above(aggregator).all(|group| {
        let collectors = connections.iter().map(|connection| &connection.aggregator);
        collectors.filter(|collector| relations.group_of(collector) == Some(group)).any(|collector| {
            state.daemons.get(collector).is_some_and(|daemon| daemon.copies().polled_at.is_some())
                && (level_of(collector) <= level_of(aggregator) || is_surveyed_downstream(state, collector))
        })
    })
}
