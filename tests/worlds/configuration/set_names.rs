//! The default names of metric sets on each LDMS version, and across an upgrade of maestro.

use maestro::config::model::Cluster;
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;

use crate::harness::clusters::{TREE, read};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{SECOND_US, World};

/// The name that maestro 0.2 gave the sets of the plugin instance `mem` on every LDMS version.
const NAMED_BY_INSTANCE: &str = r#", instance: "node-[1-6]/mem""#;

/// Returns a cluster whose samplers run meminfo as `mem`, with further `options`, and loadavg as `load`.
fn yaml(options: &str) -> String {
    TREE.replace("[ meminfo, loadavg ]", "[ mem, load ]")
        .replace("  meminfo: { name", "  mem: { name")
        .replace("  loadavg: { name", "  load: { name")
        .replace("[ { schema: meminfo } ]", &format!("[ {{ schema: meminfo{options} }} ]"))
}

fn running(version: LdmsVersion, cluster: Cluster) -> World {
    let mut world = World::new(1, version, cluster);
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    world
}

fn sets_of(world: &World, sampler: &str) -> Vec<String> {
    let daemon = world.network.daemon(world.host(&sampler.into())).unwrap();
    let mut sets: Vec<String> = daemon.directory_sets(world.now_us()).into_iter().map(|set| set.instance).collect();
    sets.sort();
    sets
}

fn restart(world: &mut World, sampler: &str) {
    let sampler = Name::from(sampler);
    world.kill(&sampler);
    world.restart(&sampler);
}

/// Returns a world without a running maestro, in which maestro 0.2 has configured `mem` on LDMS 4.4.
fn configured_by_0_2() -> World {
    let mut world = running(LdmsVersion::V44, read(&yaml(NAMED_BY_INSTANCE).replace("[ mem, load ]", "[ mem ]")));
    world.stop_maestro();
    world.entries.daemons.values_mut().for_each(|entry| entry.record.kept_set_names = None);
    world.configure(read(&yaml("")));
    world
}

#[test]
fn sets_are_named_after_the_library_only_on_4_4() {
    use_variants(&[Variant::Aliased]);
    for (version, expected) in
        [(LdmsVersion::V44, ["node-1/loadavg", "node-1/meminfo"]), (LdmsVersion::V45, ["node-1/load", "node-1/mem"])]
    {
        let mut world = running(version, read(&yaml("")));
        assert_eq!(sets_of(&world, "node-1"), expected);
        world.stop_maestro();
        restart(&mut world, "node-1");
        world.start_maestro();
        world.run_for(20 * SECOND_US);
        assert_eq!(sets_of(&world, "node-1"), expected);
        world.assert_converges();
    }
}

#[test]
fn upgrade_keeps_set_names_whenever_the_ldmsd_restarts() {
    use_variants(&[Variant::Aliased]);
    let mut world = configured_by_0_2();
    restart(&mut world, "node-1");
    let upgraded_us = world.now_us();
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    let is_touched = world
        .history
        .commands_since(upgraded_us)
        .any(|sent| sent.daemon != "node-1" && sent.command.to_string().contains("name=meminfo"));
    assert!(!is_touched, "the upgrade has changed a running plugin");

    restart(&mut world, "node-2");
    world.run_for(20 * SECOND_US);
    world.stop_maestro();
    restart(&mut world, "node-3");
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    for sampler in ["node-1", "node-2", "node-3", "node-4"] {
        assert_eq!(sets_of(&world, sampler), [format!("{sampler}/loadavg"), format!("{sampler}/mem")]);
    }
    world.skip_convergence_check();
}

#[test]
fn running_set_keeps_its_name_without_a_checkpoint() {
    use_variants(&[Variant::Peers]);
    let mut world = configured_by_0_2();
    world.entries.daemons.clear();
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    restart(&mut world, "node-1");
    world.run_for(20 * SECOND_US);
    assert_eq!(sets_of(&world, "node-1"), ["node-1/loadavg", "node-1/mem"]);
    world.skip_convergence_check();
}

#[test]
fn set_keeps_the_name_that_the_configuration_refers_to() {
    use_variants(&[Variant::Aliased]);
    let with_sets = |patterns: &str| yaml("").replace("offset: 400ms", &format!("offset: 400ms, sets: [ {patterns} ]"));
    for (yaml, expected) in [
        (with_sets("'/mem$', '/load'"), ["node-1/loadavg", "node-1/mem"]),
        (with_sets("'/meminfo$', '/load'"), ["node-1/loadavg", "node-1/meminfo"]),
        (yaml(r#", job_set: "${HOSTNAME}/load""#), ["node-1/load", "node-1/meminfo"]),
    ] {
        let mut world = running(LdmsVersion::V44, read(&yaml));
        assert_eq!(sets_of(&world, "node-1"), expected);
        world.skip_convergence_check();
    }
}
