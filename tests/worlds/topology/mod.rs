//! Tests that maestro treats a sampler alike whether its producer is configured, advertised or split. These scenarios
//! run in every variant that applies, whatever the seed.

mod delivery;
mod life_cycle;
mod set_groups;
mod unlisted;

use std::collections::BTreeMap;

use maestro::config::model::Relations;
use maestro::report::status::{Node, nodes};
use maestro::util::Name;

use crate::harness::world::World;

/// Returns the rows of `maestro_ctrl nodes`, by node.
fn rows(world: &World) -> BTreeMap<Name, Node> {
    let status = world.status().join(Vec::new(), &world.cluster);
    let cluster = status.cluster_in_effect(&world.cluster);
    let rows = nodes(&cluster, &Relations::of(&cluster), &status, None).unwrap();
    rows.into_iter().map(|node| (node.name.clone(), node)).collect()
}

/// Returns the likely causes for which producers are not collected, as the status words them.
fn causes(world: &World) -> Vec<String> {
    world.status().groups.into_iter().flat_map(|group| group.uncollected).map(|entry| entry.cause_key).collect()
}

/// Returns the number of samples that the events report as lost.
fn reported_loss(world: &World) -> u64 {
    world.history.events.iter().filter_map(|(_, event)| event.gap.as_ref()).map(|gap| gap.samples).sum()
}
