//! Names the derived containers and their nodes, so that readers can find their rows.

use std::collections::BTreeMap;

use super::comparison::ArrivedSets;
use crate::config::model::{AggregatorGroup, StoragePolicy};
use crate::controller::facts::finding::Finding;
use crate::controller::state::ClusterState;
use crate::report::ClusterEvent;
use crate::report::DerivedContainer;
use crate::report::catalog::events::daemons::ContainerDerived;
use crate::report::catalog::storage::ContainerBypassed;
use crate::util::Name;

/// Returns the derived containers that get rows on each storing aggregator. Adds an event for each new one.
pub(super) fn find(
    state: &ClusterState,
    arrived: &BTreeMap<&Name, ArrivedSets>,
    events: &mut Vec<ClusterEvent>,
) -> Vec<(Name, Vec<DerivedContainer>)> {
    let mut all = Vec::new();
    for (group, arrived) in arrived {
        let Some(group) = state.group(group).filter(|group| !group.stores.is_empty()) else { continue };
        for (aggregator, daemon) in group.aggregators.iter().filter_map(|name| Some((name, state.daemons.get(name)?))) {
            let mut containers = Vec::new();
            for (policy, followed) in daemon.bindings().into_iter().flat_map(|bindings| bindings.followed()) {
                // With `metrics`, all lists share the configured container.
                let Some(configured) = group.stores.get(policy).filter(|own| own.metrics.is_empty()) else { continue };
                containers.extend(
                    followed.derived.values().map(|derived| DerivedContainer {
                        policy: policy.clone(),
                        schema: configured.schema.clone().unwrap_or_default(),
                        container: derived.container.clone(),
                        packs_arrays: derived.is_packed,
                        plugin: derived.plugins.clone().map(|(own, _)| own),
                        configured_plugin: derived.plugins.clone().map(|(_, other)| other),
                        nodes: derived
                            .sets
                            .iter()
                            .filter_map(|set| Some(arrived.get(set.as_str())?.sampler.clone()))
                            .collect(),
                    }),
                );
            }
            let is_known = |own: &DerivedContainer| {
                daemon
                    .view()
                    .containers
                    .iter()
                    .any(|old| (&old.policy, &old.container) == (&own.policy, &own.container))
            };
            containers.retain(|own| is_known(own) || !own.nodes.is_empty());
            let new = containers.iter().filter(|own| !is_known(own));
            events.extend(
                new.map(|own| ContainerDerived { aggregator: aggregator.clone(), derived: own.clone() }.into()),
            );
            all.push((aggregator.clone(), containers));
        }
    }
    all
}

/// Returns a finding for each policy of a group whose rows go only to derived containers, on all members.
pub(super) fn bypassed(state: &ClusterState, group: &AggregatorGroup) -> Vec<Finding> {
    let finding = |policy: &StoragePolicy| {
        let members = group.aggregators.iter().filter_map(|name| state.daemons.get(name).filter(|own| own.is_up()));
        let followed: Vec<_> = members.filter_map(|daemon| daemon.bindings()?.followed().get(&policy.name)).collect();
        let used = || followed.iter().flat_map(|own| own.derived.values()).filter(|own| !own.sets.is_empty());
        if !policy.metrics.is_empty() || used().next().is_none() || !followed.iter().all(|own| own.is_bypassed) {
            return None;
        }
        let (name, container) = (policy.name.clone(), policy.container.clone()?);
        let packs_arrays = used().any(|own| own.is_packed);
        let finding = Finding::new(move |all| ContainerBypassed {
            groups: all.places,
            policy: name.clone(),
            container: container.clone(),
            derived: all.objects,
            packs_arrays,
        });
        Some(finding.with_objects(used().map(|own| Name::from(own.container.as_str())).collect()))
    };
    group.stores.values().filter_map(finding).collect()
}
