//! A long `reconnect` is shortened only for a host name that is known to resolve, because ldmsd looks an unknown one up
//! at each attempt.

use maestro::ldmsd::Verb;
use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::read;
use crate::harness::scenarios::{name, sent};
use crate::harness::shape::{SHAPE, Shape};
use crate::harness::startup_files::{commands_of_files, run_files};
use crate::harness::variants::Variant;
use crate::harness::world::{SECOND_US, Samplers, World};

const SITE: Shape = Shape { aggregators: 1, interval_us: SECOND_US, reconnect_s: 20, ..SHAPE };

fn with_last_node_down(yaml: &str, samplers: Samplers) -> World {
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, samplers.rewrite(read(yaml)));
    world.skip_convergence_check();
    world.begin_samplers(samplers);
    world.kill(&name("node-6"));
    world
}

/// Returns the `reconnect` of each producer on the aggregator.
fn timers_ms(world: &mut World) -> Vec<u64> {
    world.producers_on(&name("agg-1")).values().map(|found| found.reconnect_us.unwrap() / 1_000).collect()
}

#[test]
fn name_without_a_proof_keeps_the_written_value_until_its_first_connection() {
    let mut world = with_last_node_down(&SITE.yaml(), Samplers::Unmanaged);
    SITE.settle(&mut world, 30 * SECOND_US);
    assert_eq!(timers_ms(&mut world), [500, 500, 500, 500, 500, 20_000]);

    world.restart(&name("node-6"));
    world.run_for(30 * SECOND_US);
    world.kill(&name("node-1"));
    world.run_for(30 * SECOND_US);
    assert_eq!(timers_ms(&mut world), [500; 6]);
    assert!(sent(&world, 0, Verb::PrdcrStop).iter().all(|(_, producer)| producer.starts_with("node-6")));
}

#[test]
fn node_that_is_down_gets_the_short_value_if_maestro_resolves_its_name() {
    for instances in [1, 3] {
        let mut world = with_last_node_down(&SITE.yaml(), Samplers::Managed);
        if instances > 1 {
            world.start_instances(instances);
        }
        SITE.settle(&mut world, 30 * SECOND_US);
        assert_eq!(timers_ms(&mut world), [500; 6]);
    }
}

#[test]
fn name_of_another_network_is_not_proved_by_that_of_maestro() {
    let endpoints = "{ ports: 411, maestro_comm: true }, { names: 'data-[1-6]', hosts: 'ib-[1-6]', ports: 412 }";
    let yaml = SITE.yaml().replacen("{ ports: 411, maestro_comm: true }", endpoints, 1);
    let yaml = yaml.replacen("peers: [ { daemons: 'node-[1-6]'", "peers: [ { endpoints: 'data-[1-6]'", 1);
    let mut world = with_last_node_down(&yaml, Samplers::Managed);
    SITE.settle(&mut world, 30 * SECOND_US);
    assert_eq!(timers_ms(&mut world)[5], 20_000);
}

#[test]
fn generated_file_has_the_short_value_unless_addresses_are_not_cached() {
    for (option, expected_ms) in [("", 500), ("cache_ip: false, ", 20_000)] {
        let yaml = SITE.yaml().replacen("reconnect:", &format!("{option}reconnect:"), 1);
        let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, read(&yaml));
        world.skip_convergence_check();
        let files = commands_of_files(&world, LdmsVersion::V45);
        assert_eq!(run_files(&mut world, &files), [""; 0]);
        assert_eq!(timers_ms(&mut world), [expected_ms; 6]);
        SITE.settle(&mut world, 30 * SECOND_US);
        assert_eq!(timers_ms(&mut world), [expected_ms; 6]);
    }
}
