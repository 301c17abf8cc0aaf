//! Arrays of different lengths have one digest, and would give the rows of one file different widths.

use maestro::simulation::daemon::{LdmsVersion, NodeImage};

use super::{SITE, containers, lost, mixed_containers, restart_store, running};
use crate::harness::clusters::read;
use crate::harness::scenarios::name;
use crate::harness::shape::names;
use crate::harness::variants::Variant;
use crate::harness::world::{SECOND_US, World};

const MORE_CPUS: NodeImage = NodeImage { added_metrics: 0, added_bytes: 64, revision: 0 };
const PACKED: [&str; 1] = ["1 2 3 4 5 6: c-*-arrays"];

fn with_larger_nodes(yaml: &str, nodes: &[&str]) -> World {
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, read(yaml));
    world.skip_convergence_check();
    nodes.iter().for_each(|node| world.install(&name(node), MORE_CPUS));
    SITE.settle(&mut world, 0);
    world
}

#[test]
fn nodes_that_differ_from_the_first_day_mix_no_row() {
    let mut world = with_larger_nodes(&SITE.yaml(), &["node-2", "node-6"]);
    assert_eq!(containers(&mut world), PACKED);
    assert_eq!(mixed_containers(&world), [""; 0]);
}

#[test]
fn larger_node_moves_the_rows_for_good_without_a_loss() {
    let mut world = running(&SITE.yaml());
    let begin_us = world.now_us();
    world.reboot_with(&name("node-2"), MORE_CPUS);
    world.run_for(15 * SECOND_US);
    assert_eq!(containers(&mut world), PACKED);
    assert_eq!(lost(&world, 1, begin_us, SECOND_US), 0);

    world.kill(&name("node-2"));
    world.stop_maestro();
    world.start_maestro();
    restart_store(&mut world);
    assert_eq!(containers(&mut world), ["1 3 4 5 6: c-*-arrays"]);
    assert_eq!(mixed_containers(&world), [""; 0]);
}

#[test]
fn nodes_that_all_grow_at_once_leave_the_old_file() {
    let mut world = running(&SITE.yaml());
    names("node", 6).iter().for_each(|node| world.reboot_with(node, MORE_CPUS));
    world.run_for(15 * SECOND_US);
    assert_eq!(containers(&mut world), PACKED);
    assert_eq!(mixed_containers(&world), [""; 0]);
}

#[test]
fn written_option_keeps_the_file() {
    let written = SITE.yaml().replace("path: /data", "path: /data, expand_array: true");
    assert_eq!(containers(&mut with_larger_nodes(&written, &["node-2"])), ["1 2 3 4 5 6: c"]);
}

const LARGER_PARTITION: [&str; 3] = ["node-4", "node-5", "node-6"];
const SEPARATE: [&str; 2] = ["1 2 3: a", "4 5 6: b"];

fn with_a_policy_for_each_partition() -> String {
    let policy = |name: &str, number: u32| {
        format!(
            "{name}: {{ daemons: top-1, plugin: store_csv, container: {name}, schema: meminfo, producers: [ agg-{number} ] }}"
        )
    };
    SITE.yaml().replace("stores: {", &format!("stores: {{ {}, {} }}\n# {{", policy("a", 1), policy("b", 2)))
}

#[test]
fn separate_policies_keep_their_files_while_one_partition_reboots() {
    let mut world = with_larger_nodes(&with_a_policy_for_each_partition(), &LARGER_PARTITION);
    assert_eq!(containers(&mut world), SEPARATE);
    LARGER_PARTITION.iter().for_each(|node| world.kill(&name(node)));
    world.run_for(20 * SECOND_US);
    LARGER_PARTITION.iter().for_each(|node| world.restart(&name(node)));
    world.run_for(15 * SECOND_US);
    assert_eq!(containers(&mut world), SEPARATE);
}

#[test]
fn separate_policies_keep_their_files_if_one_partition_boots_late() {
    let yaml = with_a_policy_for_each_partition();
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, read(&yaml));
    world.skip_convergence_check();
    LARGER_PARTITION.iter().for_each(|node| world.kill(&name(node)));
    world.start_maestro();
    world.run_for(30 * SECOND_US);
    for node in LARGER_PARTITION.map(name) {
        world.install(&node, MORE_CPUS);
        world.restart(&node);
    }
    world.run_for(15 * SECOND_US);
    assert_eq!(containers(&mut world), SEPARATE);
}
