//! Tests advertised nodes that leave the cluster. Aggregators keep their producers, but maestro stops reporting the
//! nodes that were removed from the configuration.

use maestro::config::model::Cluster;
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;

use crate::harness::clusters::fixture;
use crate::harness::faults::without;
use crate::harness::scenarios::{converged_world, name};
use crate::harness::variants::{Variant, use_variants, use_versions};
use crate::harness::world::{SECOND_US, World};

/// Returns all producers that the status reports as not collected.
fn missing(world: &World) -> Vec<Name> {
    let groups = world.status().groups.into_iter();
    groups
        .flat_map(|group| group.uncollected)
        .flat_map(|entry| entry.producers.iter().cloned().collect::<Vec<_>>())
        .collect()
}

fn without_sampler_3(world: &World) -> Cluster {
    let mut cluster = (*world.cluster).clone();
    without(&mut cluster, &name("sampler-3"));
    cluster
}

#[test]
fn removed_and_stopped_node_raises_no_alert_even_after_maestro_restarts() {
    use_variants(&[Variant::Advertise]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(1, fixture("advertise-current"));
    world.configure(without_sampler_3(&world));
    world.run_for(5 * SECOND_US);
    world.kill(&name("sampler-3"));
    world.run_for(20 * SECOND_US);
    assert_eq!(missing(&world), [""; 0]);
    world.start_maestro();
    world.run_for(30 * SECOND_US);
    assert_eq!(missing(&world), [""; 0]);
    world.assert_converges();
}
