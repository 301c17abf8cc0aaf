//! Nodes with different lists of metrics under one schema: every row is stored, and no file gets two layouts.

mod arrays;
mod bypassed;
mod edits;
mod harm;
mod interruptions;
pub(crate) mod random;
mod sos;
mod updates;

use std::collections::{BTreeMap, BTreeSet};

use maestro::ldmsd::Verb;
use maestro::simulation::daemon::LdmsVersion;
use serde_json::Value;

use crate::harness::clusters::read;
use crate::harness::faults::Fault;
use crate::harness::scenarios::name;
use crate::harness::shape::{SHAPE, Shape};
use crate::harness::variants::Variant;
use crate::harness::world::{SECOND_US, World};

/// Each of the two aggregators has three nodes, so most new lists are not the first on their producer.
const SITE: Shape = Shape { aggregators: 2, interval_us: SECOND_US, ..SHAPE };

fn started(version: LdmsVersion, variant: Variant, yaml: &str) -> World {
    let mut world = World::in_variant(1, version, variant, read(yaml));
    world.skip_convergence_check();
    world.empty_sos_paths();
    SITE.settle(&mut world, 0);
    world
}

fn running(yaml: &str) -> World {
    started(LdmsVersion::V45, Variant::Peers, yaml)
}

/// Reboots some nodes with a kernel, and lets the time pass within which their rows are promised.
fn update(world: &mut World, nodes: &[usize], kernel: u32) {
    world.inject(Fault::Kernel(kernel), &Vec::from_iter(nodes.iter().map(|node| name(&format!("node-{node}")))));
    world.run_for(15 * SECOND_US);
}

fn restart_store(world: &mut World) {
    world.kill(&name("top-1"));
    world.run_for(SECOND_US);
    world.restart(&name("top-1"));
    world.run_for(15 * SECOND_US);
}

/// Runs the world, and restarts `top-1` as systemd would. Returns the number of crashes.
fn supervise(world: &mut World, seconds: u64) -> usize {
    let crashes = |_: &u64| {
        world.run_for(SECOND_US);
        let is_down = !world.is_up(&name("top-1"));
        world.restart(&name("top-1"));
        is_down
    };
    (0..seconds).filter(crashes).count()
}

/// Runs the world for 10 s. Returns the container of each node that has one row for every sample, such as `1 2: c`.
/// The digits of a derived container are replaced by `*`.
fn containers(world: &mut World) -> Vec<String> {
    let during_us = world.now_us()..world.now_us() + 10 * SECOND_US;
    world.run_for(13 * SECOND_US);
    let mut rows: BTreeMap<(&str, &str), usize> = BTreeMap::new();
    for row in world.network.rows.iter().filter(|row| during_us.contains(&row.sampled_us)) {
        *rows.entry((&row.container, &row.instance)).or_default() += 1;
    }
    let mut nodes: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for ((container, set), count) in rows {
        assert_eq!(count, 10, "rows of {set} in {container}");
        nodes.entry(container).or_default().push(&set["node-".len()..set.find('/').unwrap()]);
    }
    let digits = regex::Regex::new("[0-9a-f]{7}").unwrap();
    let lines =
        nodes.iter().map(|(container, nodes)| format!("{}: {}", nodes.join(" "), digits.replace(container, "*")));
    lines.collect::<BTreeSet<_>>().into_iter().collect()
}

/// Returns the containers that have got rows with different columns. The worlds have one schema.
fn mixed_containers(world: &World) -> Vec<String> {
    let layouts: BTreeSet<_> = world.network.rows.iter().map(|row| (&row.container, row.layout)).collect();
    let containers = Vec::from_iter(layouts.into_iter().map(|(container, _)| container));
    containers.chunk_by(PartialEq::eq).filter(|same| same.len() > 1).map(|same| same[0].clone()).collect()
}

/// Returns how many samples of a node since a time have no row.
fn lost(world: &World, node: usize, since_us: u64, interval_us: u64) -> usize {
    let own = world.network.rows.iter().filter(|row| row.instance == format!("node-{node}/meminfo"));
    let stored: BTreeSet<u64> = own.map(|row| row.sampled_us / interval_us).collect();
    (since_us / interval_us..world.now_us() / interval_us - 2).filter(|tick| !stored.contains(tick)).count()
}

/// Returns the storage policies of `top-1`.
fn policies(world: &mut World) -> Vec<Value> {
    serde_json::from_str(&world.query(&name("top-1"), Verb::StrgpStatus).unwrap()).unwrap()
}
