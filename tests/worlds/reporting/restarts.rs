//! The status shows the LDMS version of each daemon, and lists a daemon for as long as a change waits for its restart.

use maestro::ldmsd::LdmsVersion;
use maestro::report::catalog::daemon_settings::{CommandRejected, ConfigWithheld};
use maestro::simulation::daemon::Conditions;

use crate::harness::clusters::{TREE, edited, read};
use crate::harness::scenarios::{converged_on, name};
use crate::harness::variants::{Variant, as_written, use_variants};
use crate::harness::world::{SECOND_US, World};

fn awaiting_restart(world: &mut World) -> String {
    world.run_for(20 * SECOND_US);
    world.joined_status().awaiting_restart.folded()
}

fn reboot(world: &mut World, daemon: &str) {
    world.kill(&name(daemon));
    world.run_for(SECOND_US);
    world.restart(&name(daemon));
}

fn with_ids(ids: &str) -> String {
    edited(
        TREE,
        &[("hosts: \"h-[1-6]\",", &format!("hosts: 'h-[1-6]', environment: {{ LDMS_COMPONENT_ID: '{ids}' }},"))],
    )
}

#[test]
fn version_is_as_precise_as_the_daemon_reveals() {
    use_variants(&[Variant::Peers]);
    for (version, shown) in [(LdmsVersion::V44, "4.4"), (LdmsVersion::V45, "4.5.4-simulated")] {
        let mut world = converged_on(version, 1, read(TREE));
        world.kill(&name("node-2"));
        world.run_for(SECOND_US);
        let versions = world.joined_status().versions;
        let found: Vec<_> = versions.iter().map(|one| (one.version.as_str(), one.daemons.folded())).collect();
        assert_eq!(found, [(shown, "agg-[1-3],node-1,node-[3-6],top".to_owned())]);
        world.assert_converges();
    }
}

#[test]
fn changed_component_id_is_listed_until_a_restart_or_a_revert() {
    as_written("it changes the environment of the samplers");
    let mut world = converged_on(LdmsVersion::V45, 1, read(&with_ids("[1-6]")));
    world.configure(read(&with_ids("[1-3,5-7]")));
    assert_eq!(awaiting_restart(&mut world), "node-[4-6]");
    world.start_maestro();
    reboot(&mut world, "node-5");
    assert_eq!(awaiting_restart(&mut world), "node-4,node-6");
    world.configure(read(&with_ids("[1-6]")));
    assert_eq!(awaiting_restart(&mut world), "node-5");
    // Both plugins are reloaded, and read the current value.
    world.configure(read(&with_ids("[1-6]").replace("config: [ { schema", "config: [ { job_set: jobs, schema")));
    assert_eq!(awaiting_restart(&mut world), "");
    world.assert_converges();
}

#[test]
fn added_and_removed_variables_are_listed() {
    as_written("it changes the environment of the samplers");
    for (before, after) in [(TREE.to_owned(), with_ids("[1-6]")), (with_ids("[1-6]"), TREE.to_owned())] {
        let mut world = converged_on(LdmsVersion::V45, 1, read(&before));
        assert_eq!(awaiting_restart(&mut world), "");
        world.configure(read(&after));
        assert_eq!(awaiting_restart(&mut world), "node-[1-6]");
        world.assert_converges();
    }
}

#[test]
fn failed_listener_is_listed_until_a_restart() {
    as_written("it adds an endpoint to the samplers");
    let second = "{ names: 'node-[1-6]-ssh', ports: 10001, maestro_comm: true }, { names: 'node-[1-6]-ep', ports: 10002, xprt: rdma }";
    let yaml = edited(TREE, &[("{ names: \"node-[1-6]-ep\", ports: 10001, maestro_comm: true }", second)]);
    let mut world = World::new(1, LdmsVersion::V45, read(&yaml));
    world.set_conditions(
        &name("node-1"),
        Conditions { missing_transports: ["rdma".into()].into(), ..Conditions::default() },
    );
    // The second maestro sees only that the listener exists.
    for _ in 0..2 {
        world.start_maestro();
        world.run_for(20 * SECOND_US);
        assert_eq!(awaiting_restart(&mut world), "node-1");
        let conditions = world.joined_status().assessment.conditions;
        let rejection = conditions.iter().find(|condition| condition.code == CommandRejected::CODE).unwrap();
        assert!(rejection.advice.ends_with("then restart the ldmsd."), "{conditions:?}");
    }
    reboot(&mut world, "node-1");
    world.set_conditions(&name("node-1"), Conditions::default());
    assert_eq!(awaiting_restart(&mut world), "");
    world.assert_converges();
}

#[test]
fn renamed_plugin_that_loads_only_once_is_listed_until_a_restart() {
    as_written("it renames a plugin");
    let with_instance = |instance: &str| {
        let plugin = format!("  {instance}: {{ name: {instance}, plugin: procnet, interval: 1s }}\n  csv:");
        read(&edited(TREE, &[("  csv:", &plugin), ("[ meminfo, loadavg ]", &format!("[ meminfo, {instance} ]"))]))
    };
    let mut world = converged_on(LdmsVersion::V45, 1, with_instance("net"));
    world.history.expected_findings = [ConfigWithheld::CODE].into();
    world.configure(with_instance("network"));
    assert_eq!(awaiting_restart(&mut world), "node-[1-6]");
    reboot(&mut world, "node-1");
    assert_eq!(awaiting_restart(&mut world), "node-[2-6]");
    world.skip_convergence_check();
}
