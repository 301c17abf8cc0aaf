//! The example of the Python maestro, with `offset: 0ms` on every level, stores every sample under the ID of its node.

use std::collections::{BTreeMap, BTreeSet};

use maestro::config::model::Relations;
use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::report::catalog::storage::StoragePolicyMatchesNothing;
use maestro::report::status::daemon_details;
use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::read;
use crate::harness::faults::kernel;
use crate::harness::scenarios::name;
use crate::harness::startup_files::{commands_of_files, run_files};
use crate::harness::variants::Variant;
use crate::harness::world::{SECOND_US, World};

const EXAMPLE: &str = include_str!("../../fixtures/user-example/ldms.yaml");

/// The example as it is, apart from `HOSTNAME`, which the unit of an ldmsd sets.
fn example(version: LdmsVersion, edit: impl Fn(String) -> String) -> World {
    let variables = "    environment : { HOSTNAME : *node-hosts }\n    endpoints :\n";
    let yaml = edit(EXAMPLE.replacen("    endpoints :\n", variables, 1));
    let mut world = World::in_variant(1, version, Variant::Peers, read(&yaml));
    world.skip_convergence_check();
    world.empty_sos_paths();
    // The example gives `procstat` the schema of `vmstat`, so the policy for `procstat` has no set.
    world.history.expected_findings = [StoragePolicyMatchesNothing::CODE].into();
    world
}

/// Returns the `component_id` of a plugin on each node.
fn ids(world: &World, plugin: &str) -> Vec<u32> {
    let id = |host: String| world.network.daemon(&host).unwrap().component_id(&format!("{host}/{plugin}")).unwrap();
    (1..=10).map(|node| id(format!("node-{node}"))).collect()
}

/// Checks that SOS has one row of each node and plugin for each second from `since_us` on, under ten IDs.
#[track_caller]
fn assert_complete(world: &World, since_us: u64) {
    for plugin in ["meminfo", "vmstat", "procstat"] {
        let mut rows: BTreeMap<u64, usize> =
            (since_us / SECOND_US..world.now_us() / SECOND_US - 1).map(|at| (at, 0)).collect();
        for row in
            world.network.rows.iter().filter(|row| row.policy.starts_with("sos") && row.instance.ends_with(plugin))
        {
            rows.entry(row.sampled_us / SECOND_US).and_modify(|count| *count += 1);
        }
        assert!(rows.len() > 30 && rows.values().all(|count| *count == 10), "{plugin}: {rows:?}");
        assert_eq!(BTreeSet::from_iter(ids(world, plugin)).len(), 10, "{plugin}");
    }
}

#[test]
fn example_stores_every_sample_at_rest_through_a_drain_and_after_a_kernel_update() {
    for version in [LdmsVersion::V44, LdmsVersion::V45] {
        let mut world = example(version, |yaml| yaml);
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
        let mut configured = world.network.rows.iter().filter(|row| row.policy == "sos-vmstat");
        assert!(configured.all(|row| row.container == "ldms_data" && row.instance.ends_with("/vmstat")));

        world.reboot_with(&name("sampler-3"), kernel(1));
        world.run_for(15 * SECOND_US);
        let begin_us = world.now_us();
        world.run_for(40 * SECOND_US);
        assert_complete(&world, begin_us);
    }
}

#[test]
fn example_stores_every_sample_from_generated_files() {
    for version in [LdmsVersion::V44, LdmsVersion::V45] {
        // Only a running maestro derives a container for the second plugin of a schema.
        let mut world = example(version, |yaml| yaml.replace("[ \"schema=vmstat", "[ \"schema=procstat"));
        let files = commands_of_files(&world, version);
        assert_eq!(run_files(&mut world, &files), [""; 0]);
        world.run_for(30 * SECOND_US);
        let begin_us = world.now_us();
        world.run_for(60 * SECOND_US);
        assert_complete(&world, begin_us);
    }
}

#[test]
fn variable_of_the_process_and_written_number_win_over_the_default_id() {
    let mut world = example(LdmsVersion::V45, |yaml| {
        yaml.replace("\"schema=vmstat producer", "\"component_id=5 schema=vmstat producer")
    });
    let set_variable = Command::new(Verb::Env).with(Attribute::String, "LDMS_COMPONENT_ID=101");
    assert_eq!(world.network.request("node-1", &set_variable).unwrap().code, 0);
    world.start_maestro();
    world.run_for(30 * SECOND_US);
    assert_eq!(
        (&ids(&world, "meminfo")[..3], ids(&world, "vmstat")),
        (&[101, 773_700_002, 773_700_003][..], vec![5; 10])
    );

    let (cluster, status) = (read(EXAMPLE), world.joined_status());
    let details = daemon_details(&cluster, &Relations::of(&cluster), &status, "sampler-3,l2-agg").unwrap();
    let shown = details.iter().map(|own| own.about.iter().any(|line| line == "default component ID: 773700003"));
    assert_eq!(Vec::from_iter(shown), [false, true]);
}
