//! The example of the Python maestro, with `offset: 0ms` on every level, stores every sample.

use std::collections::BTreeMap;

use maestro::ldmsd::{Attribute, Verb};
use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::read;
use crate::harness::scenarios::name;
use crate::harness::startup_files::{commands_of_files, run_files};
use crate::harness::variants::Variant;
use crate::harness::world::{SECOND_US, World};

const EXAMPLE: &str = include_str!("../../fixtures/user-example/ldms.yaml");

fn example(version: LdmsVersion) -> World {
    // The example also gives `procstat` the schema of `vmstat`, which maestro rightly reports.
    let yaml = EXAMPLE.replace("[ \"schema=vmstat", "[ \"schema=procstat");
    // The ldmsds of the example have these variables in their own environment.
    let variables = "    environment : { HOSTNAME : *node-hosts, LDMS_COMPONENT_ID : '[1-10]' }\n    endpoints :\n";
    let yaml = yaml.replacen("    endpoints :\n", variables, 1);
    let mut world = World::in_variant(1, version, Variant::Peers, read(&yaml));
    world.skip_convergence_check();
    world
}

/// Checks that the CSV store has one row of each node for each second from `since_us` on.
#[track_caller]
fn assert_complete(world: &World, since_us: u64) {
    let mut rows: BTreeMap<u64, usize> =
        (since_us / SECOND_US..world.now_us() / SECOND_US - 1).map(|at| (at, 0)).collect();
    for row in world.network.rows.iter().filter(|row| row.policy == "csv") {
        rows.entry(row.sampled_us / SECOND_US).and_modify(|count| *count += 1);
    }
    assert!(rows.len() > 30 && rows.values().all(|count| *count == 10), "{rows:?}");
}

#[test]
fn example_stores_every_sample_at_rest_and_through_a_drain() {
    for version in [LdmsVersion::V44, LdmsVersion::V45] {
        let mut world = example(version);
        world.start_maestro();
        world.run_for(30 * SECOND_US);
        let begin_us = world.now_us();
        world.run_for(30 * SECOND_US);
        world.drain(&name("l1-aggs-11"));
        world.run_for(20 * SECOND_US);
        assert_eq!(world.sets_on(&name("l1-aggs-11")).len(), 0);
        world.undrain(&name("l1-aggs-11"));
        world.run_for(20 * SECOND_US);
        assert_complete(&world, begin_us);

        let configs = world.history.commands_since(0).filter(|sent| sent.command.verb == Verb::Config);
        let mut of_samplers = configs.filter(|sent| sent.daemon.starts_with("sampler"));
        assert!(of_samplers.all(|sent| sent.command.get(Attribute::String).unwrap().contains("component_id=")));
    }
}

#[test]
fn example_stores_every_sample_from_generated_files() {
    for version in [LdmsVersion::V44, LdmsVersion::V45] {
        let mut world = example(version);
        let files = commands_of_files(&world, version);
        assert_eq!(run_files(&mut world, &files), [""; 0]);
        world.run_for(30 * SECOND_US);
        let begin_us = world.now_us();
        world.run_for(60 * SECOND_US);
        assert_complete(&world, begin_us);
    }
}
