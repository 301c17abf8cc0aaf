//! An omitted `auth` leaves the authentication to the daemons, also after an upgrade from a release that sent `none`.

use maestro::config::model::Cluster;
use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::read;
use crate::harness::scenarios::name;
use crate::harness::variants::{Variant, in_each};
use crate::harness::world::{SECOND_US, World};

const DATA_PORT: u16 = 412;
/// With this key, maestro sends and records what releases up to 0.4.0 did for an omitted `auth`.
const AS_EARLIER_RELEASE: &str = ", auth: none";

/// Returns a cluster whose control endpoints use munge, and whose data endpoints have the keys `data`.
fn cluster(data: &str) -> Cluster {
    let daemons = |names: &str| {
        format!(
            "{{ names: '{names}', hosts: '{names}', endpoints: [ {{ names: '{names}-ep', ports: {DATA_PORT}{data} }},
      {{ names: '{names}-maestro', ports: 411, maestro_comm: true, auth: munge }} ] }}"
        )
    };
    read(&format!(
        "daemons: [ {}, {} ]
aggregators: [ {{ daemons: 'agg-[1-2]', peers: [ {{ endpoints: 'node-[1-4]-ep', reconnect: 1s, updaters: [ {{ interval: 1s }} ] }} ] }} ]
samplers: [ {{ daemons: 'node-[1-4]', plugins: [ {{ name: meminfo, interval: 1s }} ] }} ]",
        daemons("node-[1-4]"),
        daemons("agg-[1-2]")
    ))
}

/// Runs a scenario with each kind of producer, LDMS version and number of instances. All daemons run with `-a munge`.
fn in_each_world(data: &str, scenario: impl Fn(World, usize)) {
    in_each(&[Variant::Peers, Variant::Advertise], || {
        for (version, instances) in [(LdmsVersion::V44, 1), (LdmsVersion::V45, 1), (LdmsVersion::V45, 3)] {
            println!("{version:?} with {instances} instances");
            let mut world = World::new(1, version, cluster(data));
            world.network.default_auth = world.cluster.daemons.keys().map(|host| (host.to_string(), "munge")).collect();
            scenario(world, instances);
        }
    });
}

fn start(world: &mut World, instances: usize) {
    if instances == 1 {
        world.start_maestro();
    } else {
        world.start_instances(instances);
    }
    world.run_for(30 * SECOND_US);
}

fn upgrade(world: &mut World, instances: usize) {
    if instances == 1 {
        world.stop_maestro();
        world.configure(cluster(""));
        world.start_maestro();
    } else {
        (1..=instances).for_each(|instance| world.stop_instance(instance, true));
        world.configure(cluster(""));
        (1..=instances).for_each(|instance| world.start_instance(instance));
    }
}

/// Asserts that all samples arrive, from `seconds` after now.
#[track_caller]
fn assert_collected_after(world: &mut World, seconds: u64) {
    let since_us = world.now_us() + seconds * SECOND_US;
    world.run_until(since_us + 40 * SECOND_US);
    assert_eq!(world.samples_missing(since_us), [""; 0]);
}

fn restart_each_daemon(world: &mut World) {
    for daemon in ["node-1", "agg-1", "node-2", "agg-2", "node-3", "node-4"].map(name) {
        println!("{daemon} restarts");
        world.kill(&daemon);
        if daemon.starts_with("agg") {
            assert_collected_after(world, 3);
        }
        world.restart(&daemon);
        assert_collected_after(world, 5);
        assert_eq!(world.network.auth_of_listener(&daemon, DATA_PORT), "munge");
    }
}

#[test]
fn no_command_names_a_domain() {
    in_each_world("", |mut world, instances| {
        start(&mut world, instances);
        restart_each_daemon(&mut world);
        assert_eq!(world.sent_since(0).into_iter().find(|line| line.contains("auth")), None);
        world.assert_converges();
    });
}

#[test]
fn upgrade_changes_nothing_and_each_restart_closes_an_open_listener() {
    in_each_world(AS_EARLIER_RELEASE, |mut world, instances| {
        start(&mut world, instances);
        let begin_us = world.now_us();
        upgrade(&mut world, instances);
        assert_collected_after(&mut world, 0);
        assert_eq!(world.sent_since(begin_us), [""; 0]);
        restart_each_daemon(&mut world);
        world.assert_converges();
    });
}

#[test]
fn upgrade_connects_to_listeners_that_ignored_the_earlier_release() {
    in_each_world(AS_EARLIER_RELEASE, |mut world, instances| {
        for daemon in world.cluster.clone().daemons.keys() {
            let listen = Command::new(Verb::Listen).with(Attribute::Xprt, "sock").with(Attribute::Port, DATA_PORT);
            world.meddle(daemon, &listen.with(Attribute::Host, daemon));
        }
        start(&mut world, instances);
        assert_eq!(world.history.series.len(), 0, "`auth=none` cannot connect to these listeners");
        world.excuse_loss("agg-1", 30);
        upgrade(&mut world, instances);
        assert_collected_after(&mut world, 15);
        restart_each_daemon(&mut world);
        world.assert_converges();
    });
}
