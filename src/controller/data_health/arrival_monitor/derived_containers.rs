//! Names the derived containers and their nodes, so that readers can find their rows.

use std::collections::BTreeMap;

use super::comparison::ArrivedSets;
use crate::controller::state::ClusterState;
use crate::report::ClusterEvent;
use crate::report::catalog::events::daemons::ContainerDerived;
use crate::report::status::DerivedContainer;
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
