//! A new SOS container crashes its store if the first schema has about 200 metrics, as `vmstat` has.

use std::collections::BTreeSet;

use maestro::ldmsd::Verb;
use maestro::report::catalog::storage::StoragePolicyCrashes;

use super::{SITE, policies, running, started, supervise, update};
use crate::harness::clusters::read;
use crate::harness::faults::kernel;
use crate::harness::problems::problems;
use crate::harness::random_worlds::VERSIONS;
use crate::harness::scenarios::{name, sent};
use crate::harness::variants::Variant;
use crate::harness::world::{MS_US, SECOND_US, World};

const CRASH: &str = "a new SOS container got about 200 metrics";

/// Stores `vmstat` in SOS. `meminfo` has this interval.
fn site(meminfo: &str) -> String {
    let yaml = SITE.yaml().replace("plugins: [ meminfo ]", "plugins: [ meminfo, vmstat ]");
    let plugins = format!("meminfo: {{ interval: {meminfo} }}, vmstat: {{ interval: 1s }}");
    let policy = "vmstat: { daemons: top-1, plugin: store_csv, container: c, schema: vmstat }";
    let yaml = yaml.replace("meminfo: { interval: 1000ms }", &plugins);
    yaml.replace("stores: { ", &format!("stores: {{ {policy}, ")).replace("store_csv", "store_sos")
}

/// Returns the containers of the last 5 s for a node's `vmstat`, if no row is missing.
#[track_caller]
fn vmstat_container(world: &World, node: usize) -> String {
    let during_us = world.now_us() - 7 * SECOND_US..world.now_us() - 2 * SECOND_US;
    let own = world.network.rows.iter().filter(|row| row.instance == format!("node-{node}/vmstat"));
    let containers = Vec::from_iter(own.filter(|row| during_us.contains(&row.sampled_us)).map(|row| &row.container));
    assert_eq!((containers.len(), BTreeSet::from_iter(&containers).len()), (5, 1), "{containers:?}");
    containers[0].clone()
}

#[test]
fn kernel_update_crashes_no_store_and_leaves_no_temporary_policy() {
    for (version, variant) in VERSIONS.into_iter().zip(Variant::ALL) {
        let mut world = started(version, variant, &site("1s"));
        for (nodes, kernel) in [(&[2][..], 1), (&[5], 2), (&[1, 2, 3, 4, 5, 6], 4)] {
            update(&mut world, nodes, kernel);
            world.run_for(7 * SECOND_US);
            assert!(vmstat_container(&world, nodes[0]).starts_with("c-"), "{version:?}");
        }
        assert!(policies(&mut world).iter().all(|policy| !policy["name"].as_str().unwrap().starts_with("maestro")));
    }
}

#[test]
fn policy_waits_for_a_sample_of_a_slow_schema() {
    // The configured container is opened while both schemas are fast.
    let mut world = running(&site("1s"));
    world.configure(read(&site("30s")));
    world.run_for(63 * SECOND_US);
    update(&mut world, &[2], 1);
    world.run_for(45 * SECOND_US);
    assert!(vmstat_container(&world, 2).starts_with("c-"));
}

#[test]
fn policy_does_not_wait_minutes_for_another_schema() {
    let mut world = running(&site("1s"));
    world.configure(read(&site("600s")));
    world.run_for(30 * SECOND_US);
    world.expected_crash = Some(CRASH);
    world.reboot_with(&name("node-2"), kernel(1));
    assert_eq!(supervise(&mut world, 30), 1);
    assert!(vmstat_container(&world, 2).starts_with("c-"));
}

#[test]
fn new_configured_container_crashes_no_store() {
    // `meminfo` comes last.
    let yaml = site("5s");
    let mut world = running(&site("1s"));
    world.configure(read(&yaml));
    for container in ["d", "e", "f"] {
        world.run_for(21 * SECOND_US);
        world.configure(read(&yaml.replace("container: c,", &format!("container: {container},"))));
        world.run_for(20 * SECOND_US);
        assert_eq!(vmstat_container(&world, 2), container);
    }
}

#[test]
fn interruption_or_pause_during_the_wait_causes_no_crash() {
    for delay_ms in (0..4_000).step_by(300) {
        let mut world = running(&site("1s"));
        world.reboot_with(&name("node-2"), kernel(1));
        world.run_for(delay_ms * MS_US);
        if delay_ms % 600 == 0 {
            world.stop_maestro();
            world.start_maestro();
        } else {
            world.pause_daemons(Some(&name("top-1")));
            world.run_for(20 * SECOND_US);
            world.end_pauses();
        }
        world.run_for(30 * SECOND_US);
        assert!(vmstat_container(&world, 2).starts_with("c-"), "after {delay_ms} ms");
        assert_eq!(policies(&mut world).len(), 4, "after {delay_ms} ms");
    }
}

#[test]
fn other_sizes_and_known_containers_need_no_temporary_policy() {
    let mut world = running(&site("1s"));
    let is_temporary = |(_, policy): &(String, String)| policy.starts_with("maestro");
    update(&mut world, &[2], 30);
    assert!(!sent(&world, 0, Verb::StrgpAdd).iter().any(is_temporary));

    update(&mut world, &[3], 1);
    let begin_us = world.now_us();
    super::restart_store(&mut world);
    assert!(!sent(&world, begin_us, Verb::StrgpAdd).iter().any(is_temporary));
    assert!(vmstat_container(&world, 3).starts_with("c-"));
}

#[test]
fn crashes_that_no_other_schema_can_avoid_withhold_nothing() {
    let yaml = site("1s").replace("[ meminfo, vmstat ]", "[ vmstat ]");
    let yaml =
        yaml.replace(", meminfo: { daemons: 'top-[1-1]', plugin: store_sos, container: c, schema: meminfo }", "");
    let mut world = World::in_variant(1, VERSIONS[1], Variant::Peers, read(&yaml));
    world.skip_convergence_check();
    world.empty_sos_paths();
    world.expected_crash = Some(CRASH);
    world.start_maestro();
    let mut crashes = supervise(&mut world, 30);
    for node in 1..=5 {
        world.reboot_with(&name(&format!("node-{node}")), kernel(2 * node));
        crashes += supervise(&mut world, 6);
    }
    crashes += supervise(&mut world, 30);
    assert_eq!((crashes, world.history.count::<StoragePolicyCrashes>(), problems(&world)), (6, 0, vec![]));
    assert_eq!(BTreeSet::from_iter((1..=6).map(|node| vmstat_container(&world, node))).len(), 6);

    // A job archives the containers.
    world.kill(&name("top-1"));
    world.empty_sos_paths();
    world.restart(&name("top-1"));
    assert_eq!((supervise(&mut world, 90), world.history.count::<StoragePolicyCrashes>()), (6, 0));
}
